package source

import (
	"context"
	"iter"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A mirror copies topics from another cluster, the source. "We" are always this cluster. A copied batch keeps its offsets and its
// leader epoch. But the cluster that holds the copy gives its own partition a leader epoch far above the original's. The epoch of
// a batch therefore shows which cluster has written it: no batch that we have copied has an epoch above LastCopiedEpoch(our
// epoch), which is our epoch minus 50,000.
//
// At a "switch", a topic is "promoted": our copy ends, and the topic takes writes here. The source may then copy from us in turn,
// and may later be promoted again and take new writes. Its log then has up to three parts, for example:
//
//	offsets   0 to  99: its old records   epochs up to LastCopiedEpoch(our epoch)
//	offsets 100 to 149: our records       higher epochs, up to ours
//	offsets 150 to 159: its later records epochs above ours
//
// Without our 50 records, this log would end at 110. Our copy has ended at 100, so we lack 10 records.

// logParts has the source's answers about the first two parts of its log. The EpochEnd of each is where that part ends.
type logParts struct{ old, ours Log }

// findOurRecords returns the parts of the source's log, for those of the partitions that the source has copied from us.
func (c *Client) findOurRecords(
	ctx context.Context, partitions iter.Seq[protocol.TopicPartition], here map[string]Watched, atSource map[string]Topic,
) map[protocol.TopicPartition]logParts {
	oldPartQueries := map[protocol.TopicPartition]LogQuery{}
	ourPartQueries := map[protocol.TopicPartition]LogQuery{}
	for tp := range partitions {
		local := here[tp.Topic]
		if int(tp.Partition) >= len(local.Epochs) || local.CopiedEnds == nil { // we have written no records to this partition
			continue
		}
		ourEpoch := local.Epochs[tp.Partition]
		theirEpoch := atSource[tp.Topic].Leaders[tp.Partition].Epoch
		if theirEpoch > ourEpoch { // only a source that copies from us has raised its epoch above ours
			oldPartQueries[tp] = LogQuery{CurrentLeaderEpoch: theirEpoch, EndOfEpoch: max(mirrorconfig.LastCopiedEpoch(ourEpoch), 0)}
			ourPartQueries[tp] = LogQuery{CurrentLeaderEpoch: theirEpoch, EndOfEpoch: ourEpoch}
		}
	}
	if len(ourPartQueries) == 0 {
		return nil
	}
	oldParts, _ := queryLogs(ctx, c.send, oldPartQueries) // each result has the error, too
	ourParts, _ := queryLogs(ctx, c.send, ourPartQueries)
	found := map[protocol.TopicPartition]logParts{}
	for tp := range ourPartQueries {
		found[tp] = logParts{old: oldParts[tp], ours: ourParts[tp]}
	}
	return found
}

// subtractOurRecords returns the source's end offset without the records that it has copied from us: 110 in the example above.
// The result is −1 if the end of a part is unknown.
func (w Watched) subtractOurRecords(partition int32, sourceEnd int64, parts logParts) int64 {
	if parts.old.Err != nil || parts.ours.Err != nil || parts.old.EpochEnd < 0 || parts.ours.EpochEnd < 0 {
		return -1
	}
	sourceLogStart := parts.ours.Start // Start is that of the whole log
	laterRecords := max(sourceEnd-parts.ours.EpochEnd, 0)
	switch {
	case int(partition) >= len(w.CopiedEnds): // we have added the partition after the switch, so it has no old records
		return laterRecords
	case parts.old.EpochEnd <= sourceLogStart:
		// The source has deleted its old records, so its answer may be just its log start. Use the end of our copy instead.
		return w.CopiedEnds[partition] + laterRecords
	default:
		return parts.old.EpochEnd + laterRecords
	}
}
