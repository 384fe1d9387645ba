package deadletters

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
)

// If a run is interrupted, its transaction is aborted, and the position (p.Next) stays. But workers with read_uncommitted have got the
// aborted records, so these must not be sent again.
//
// For such workers, a run first stores the ends in the metadata of the position. For example, it stores the end 70 of a target, writes
// two records there, and is killed. The next run loads the 70 into p.interruptedEnds, reads the target from there on, and finds both
// records. A header of each names its letter. These letters go into p.sentBefore, and the run skips them.

// ends has the end offsets that targets had just before a transaction wrote to them, by topic and partition.
type ends map[string]map[int32]int64

func (e ends) addIfAbsent(topic string, partition int32, offset int64) {
	if e[topic] == nil {
		e[topic] = map[int32]int64{}
	}
	if _, exists := e[topic][partition]; !exists {
		e[topic][partition] = offset
	}
}

// interruptedEndsToKeep returns the ends of an interrupted run, or nil once this run has passed all letters that were sent then.
func (p *partitionRun) interruptedEndsToKeep() ends {
	if len(p.sentBefore) == 0 {
		return nil
	}
	return p.interruptedEnds
}

// commitEnds stores the ends of the batch's partitions, in a transaction without records that does not move the position.
func (p *partitionRun) commitEnds(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	presentEnds, err := p.listEnds(ctx, p.batch.partitions.Topics())
	if err != nil {
		return err
	}
	// The older end of an interrupted run wins over the present one. If this run is interrupted too, the next one must find the
	// records of both.
	allEnds := ends{}
	for topic, partitions := range p.interruptedEndsToKeep() {
		allEnds[topic] = maps.Clone(partitions)
	}
	p.batch.partitions.Each(func(topic string, partition int32) {
		allEnds.addIfAbsent(topic, partition, presentEnds[topic][partition].Offset)
	})
	withEnds, err := p.positionAfter(p.Next, allEnds) // no further letter is handled yet, so the offset stays
	if err != nil {
		return err
	}
	var noRecords []*kgo.Record
	return commit(ctx, p.Producer, admin.PositionGroup(p.Group), noRecords, withEnds)
}

// recallFromMetadata sets interruptedEnds and sentBefore from the metadata of the position.
//
// It also sets earlierFilters. A run with a filter cannot move the position past the letters that it leaves out. So it stores its
// filter and its progress in the same metadata.
func (p *partitionRun) recallFromMetadata(ctx context.Context) (err error) {
	p.sentBefore = map[int64]bool{}
	p.earlierFilters = filteredRuns{}
	if p.Metadata == "" {
		return nil
	}
	p.interruptedEnds, p.earlierFilters, err = decodeMetadata(p.Metadata)
	// A group with read_committed does not need the ends, so it can go on with malformed metadata.
	if err != nil && !p.ReadCommitted {
		return fmt.Errorf("the metadata of the offset of group %s: %w", admin.PositionGroup(p.Group), err)
	}
	// Drop the topics that the group no longer reads, because no letter goes back to them.
	maps.DeleteFunc(p.interruptedEnds, func(topic string, _ map[int32]int64) bool { return p.Targets[topic] == nil })
	if len(p.interruptedEnds) == 0 || p.ReadCommitted { // no worker can have got records of an interrupted run
		return nil
	}
	return p.findSentBefore(ctx)
}

// findSentBefore reads the targets from interruptedEnds on, and collects the letters whose records an interrupted run has written.
func (p *partitionRun) findSentBefore(ctx context.Context) error {
	presentEnds, err := p.listEnds(ctx, slices.Collect(maps.Keys(p.interruptedEnds)))
	if err != nil {
		return err
	}
	for topic, partitions := range p.interruptedEnds {
		for partition, from := range partitions {
			err := p.Read(ctx, topic, partition, from, presentEnds[topic][partition].Offset, func(records []*kgo.Record) error {
				for _, record := range records {
					if offset, ok := p.unhandledLetterOf(record); ok {
						p.sentBefore[offset] = true
					}
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// unhandledLetterOf looks at a record of a target. A record that was sent back names its letter in SourceHeader. If that letter
// is in this partition, at or after p.Next, the result is its offset.
func (p *partitionRun) unhandledLetterOf(record *kgo.Record) (letterOffset int64, ok bool) {
	for _, h := range record.Headers {
		if h.Key != SourceHeader {
			continue
		}
		text, isOfThisPartition := strings.CutPrefix(string(h.Value), resentFromPrefix(p.Topic, p.Partition))
		offset, err := strconv.ParseInt(text, 10, 64)
		if isOfThisPartition && err == nil && offset >= p.Next {
			return offset, true
		}
	}
	return 0, false
}

// dropHandledFromSentBefore removes the batch's letters from sentBefore. If the run has no filter, it has handled every letter
// below handledBelow, so all of these are removed.
func (p *partitionRun) dropHandledFromSentBefore(handledBelow int64) {
	for _, l := range p.batch.letters {
		delete(p.sentBefore, l.Offset)
	}
	if p.condition == noFilter {
		maps.DeleteFunc(p.sentBefore, func(offset int64, _ bool) bool { return offset < handledBelow })
	}
}

// maxEndsBytes limits the ends of one transaction. The metadata can hold the ends of two: an interrupted one, and the present
// one. Together they stay below the default of offset.metadata.max.bytes.
const maxEndsBytes = 1500

// endsBytesLimit returns how many bytes of the metadata the ends of one transaction may take. Filters need up to maxFilterBytes
// of the same metadata. To make that room, each of the two transactions gives up half of that amount.
func (p *partitionRun) endsBytesLimit() int {
	hasFilters := len(p.earlierFilters) > 0 || p.condition != noFilter
	if !hasFilters {
		return maxEndsBytes
	}
	return maxEndsBytes - maxFilterBytes/2
}

func (p *partitionRun) listEnds(ctx context.Context, topics []string) (kadm.ListedOffsets, error) {
	return p.listOffsets(ctx, p.Admin.ListEndOffsets, topics)
}

func (p *partitionRun) listOffsets(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string,
) (listed kadm.ListedOffsets, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	err = retry(ctx, func(ctx context.Context) error {
		listed, err = list(ctx, topics...)
		if err != nil {
			return err
		}
		return listed.Error()
	})
	return listed, err
}
