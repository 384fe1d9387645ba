package deadletters

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
)

// This file reads the letters of one partition, and gives each an Outcome.
//
// A run begins at the position. Still, an earlier run may have sent a letter that this run reads:
//
//   - That run had a filter. It left the offset unchanged, and stored its filter and its progress in the position's metadata.
//     This run ignores the letter.
//   - That run was interrupted before its commit. This run finds the record in the target, and skips the letter as SentBefore.
//   - That run's position has expired, so nobody knows what it has sent. If there is no position, a letter that is older than the
//     retention of offsets therefore gets the outcome Old. That stops the run, and the user must decide.

// partitionRun handles the letters of one partition of the dead letter topic.
type partitionRun struct {
	// Resender has the options, and the state that the partitions share.
	*Resender
	// Span has the Partition, and the offsets from Next to End that are left to handle. If Positioned is true, an earlier run has
	// stored a position, and Metadata is the metadata of that position.
	admin.Span

	condition      condition    // the filter within this partition; noFilter if it selects all letters
	startOffset    int64        // the offset at which this run has begun
	earlierFilters filteredRuns // how far earlier runs with filters have got
	hasCommitted   bool         // this run has committed a transaction

	interruptedEnds ends           // the targets' end offsets just before an interrupted run wrote to them
	sentBefore      map[int64]bool // the letters that an interrupted run has sent, by offset; this run removes those it handles

	histories map[targetPartition]*keyHistory // for each compacted target: its last records with the keys of the next letters

	batch batch
}

func (p *partitionRun) run(ctx context.Context) error {
	if err := p.recallFromMetadata(ctx); err != nil {
		return fmt.Errorf("looking for the records of an interrupted run: %w", err)
	}
	for p.Next < p.End {
		end, err := p.lookUpKeys(ctx) // fills p.histories for the letters before end
		if err != nil {
			return err
		}
		if err := p.runTo(ctx, end); err != nil {
			return err
		}
	}
	return nil
}

func (p *partitionRun) runTo(ctx context.Context, end int64) error {
	err := p.Read(ctx, p.Topic, p.Partition, p.Next, end, func(records []*kgo.Record) error {
		for _, record := range records {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err := p.add(ctx, record); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return p.flush(ctx, end)
}

// judge decides what happens to a letter. It sends nothing: an outcome such as Sent is named for the report that the user gets
// afterwards. Only the outcome "ignored" is not reported.
//
// judge updates p.seen and p.sentBefore, so it must be called only once for each letter.
func (p *partitionRun) judge(record *kgo.Record) Letter {
	l := parse(record, p.Group) // sets the outcome Sent if the letter is this group's and holds a record
	// OldBefore is the current time minus the retention of offsets.
	isOld := !p.Positioned && record.Timestamp.Before(p.OldBefore)
	switch {
	case p.earlierFilters.haveHandled(record):
		p.markSeen(record, l) // so that a second letter of the same record is not sent either
		delete(p.sentBefore, l.Offset)
		l.Outcome = ignored
	case !p.condition.matches(record):
		// The filter leaves the letter to a later run. But that run would find this run's position, and so would not notice that
		// the letter is old. So this run must stop at an old letter.
		if l.isToBeSent() && isOld {
			l.Outcome = Old
		} else {
			l.Outcome = ignored
		}
	case !l.isToBeSent(): // keep the outcome from parse
	case !p.groupReads(l.target()):
		l.Outcome = OtherTopic
	case isOld:
		l.Outcome = Old
	default:
		l.Outcome = p.judgeSendable(record, l)
	}
	return l
}

// judgeSendable makes the last checks of a letter that this run may send. It returns Sent if none of them objects.
func (p *partitionRun) judgeSendable(record *kgo.Record, l Letter) Outcome {
	isDuplicate := p.markSeen(record, l)
	switch {
	case isDuplicate:
		return Duplicate
	case p.sentBefore[l.Offset]:
		return SentBefore
	case record.Key == nil && p.settings[l.Topic].compacted: // a compacted topic would refuse the record
		return NoKey
	case p.needsKeyLookup(record, l): // the target is compacted, and may have a newer value for the key
		return p.histories[l.target()].judge(record.Key, l.SourceOffset)
	case record.Key != nil:
		p.noteIfCompactionUnknown(l.Topic)
	}
	return Sent
}

// maxSeen is how many records a run remembers, to find duplicate letters.
const maxSeen = 100_000

// markSeen remembers the original record of a letter, and reports whether this run has seen it before. A record gets two
// letters if its leader fails after writing the letter, but before storing the queue's state.
func (p *partitionRun) markSeen(record *kgo.Record, l Letter) bool {
	h := sha256.New()
	// The hash includes the contents, because the same offset has another record if the topic was created again.
	fmt.Fprintln(h, l.Topic, l.SourcePartition, l.SourceOffset, len(record.Key))
	h.Write(record.Key)
	h.Write(record.Value)
	sum := [sha256.Size]byte(h.Sum(nil))
	if p.seen[sum] {
		return true
	}
	if len(p.seen) >= maxSeen {
		clear(p.seen)
	}
	p.seen[sum] = true
	return false
}
