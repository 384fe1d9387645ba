package source

import (
	"context"
	"iter"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file helps to count the records that a mirror's source cluster has, and that we (this cluster) lack. After a promotion
// here, the source may copy our new records in turn, and later take writes again. The records that it has from us must not
// count.
//
// The leader epoch of a batch shows who wrote it. A copied batch keeps its epoch, and a cluster that copies raises its own epoch
// far above the other's. For example, if our epoch is 100,007, the source's log may have these three parts:
//
//	offsets   0 to  99  epoch       7  its old records, which we have copied; at most LastCopiedEpoch(our epoch)
//	offsets 100 to 149  epoch 100,007  our records, which it has copied
//	offsets 150 to 159  epoch 200,007  its later records, the 10 that we lack

// logParts has the source's answers about the first two parts of its log. The EpochEnd of each is where that part ends.
type logParts struct{ old, ours Log }

// findOurRecords returns the parts of the source's log, for those of the partitions that the source has copied from us.
// here has our topics, with the leader epoch of each partition (Epochs) and the offset at which its copy has ended (CopiedEnds).
func (c *Client) findOurRecords(
	ctx context.Context, partitions iter.Seq[protocol.TopicPartition], here map[string]Watched, atSource map[string]Topic,
) map[protocol.TopicPartition]logParts {
	oldPartQueries := map[protocol.TopicPartition]LogQuery{}
	ourPartQueries := map[protocol.TopicPartition]LogQuery{}
	for tp := range partitions {
		local := here[tp.Topic]
		existsHere := int(tp.Partition) < len(local.Epochs)
		isPromoted := local.CopiedEnds != nil
		if !existsHere || !isPromoted { // we have written no records to this partition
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

// subtractOurRecords returns the source's end offset without the records that it has copied from us. With 100 old records,
// 50 of ours and 10 later ones, that is 110. The result is −1 if the end of a part is unknown.
func (w Watched) subtractOurRecords(partition int32, sourceEnd int64, parts logParts) int64 {
	if parts.old.Err != nil || parts.ours.Err != nil || parts.old.EpochEnd < 0 || parts.ours.EpochEnd < 0 {
		return -1
	}
	sourceLogStart := parts.ours.Start // Start is that of the whole log
	laterRecords := max(sourceEnd-parts.ours.EpochEnd, 0)
	switch {
	case int(partition) >= len(w.CopiedEnds): // we have added the partition after the promotion, so it has no old records
		return laterRecords
	case parts.old.EpochEnd <= sourceLogStart:
		// The source has deleted its old records, so its answer may be just its log start. Use the end of our copy instead.
		return w.CopiedEnds[partition] + laterRecords
	default:
		return parts.old.EpochEnd + laterRecords
	}
}
