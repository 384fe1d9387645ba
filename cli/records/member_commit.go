package records

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// commitInterval is the default of Kafka's consumer.
const commitInterval = 5 * time.Second

// printedOffsets remembers how far a member has printed, and commits that. kgo's own marks do not serve, because it ignores them for
// partitions that it does not fetch.
type printedOffsets struct {
	// committing is held during a commit. A partition leaves only between two commits, so that no late commit overwrites the
	// offset of its next owner.
	committing sync.Mutex

	mu   sync.Mutex
	last map[topicPartition]*kgo.Record // the last printed record of each partition, without its content, until it is committed
}

func newPrintedOffsets() *printedOffsets {
	return &printedOffsets{last: map[topicPartition]*kgo.Record{}}
}

// mark notes that r and all records before it are printed.
func (p *printedOffsets) mark(r *kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last[topicPartition{r.Topic, r.Partition}] = &kgo.Record{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, LeaderEpoch: r.LeaderEpoch,
	}
}

// commit commits the marks. After an error it keeps them for the next call.
func (p *printedOffsets) commit(ctx context.Context, cl *kgo.Client) error {
	p.committing.Lock()
	defer p.committing.Unlock()
	p.mu.Lock()
	sent := maps.Clone(p.last)
	p.mu.Unlock()

	if err := cl.CommitRecords(ctx, slices.Collect(maps.Values(sent))...); err != nil {
		return err
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.last, func(tp topicPartition, r *kgo.Record) bool { return sent[tp] == r })
	return nil
}

// commitRegularly commits until ctx ends.
func (p *printedOffsets) commitRegularly(ctx context.Context, cl *kgo.Client) {
	for async.Sleep(ctx, commitInterval) == nil {
		_ = p.commit(ctx, cl) // the next round tries again, and the last commit reports its error
	}
}

// forget drops the marks of partitions that the member no longer has.
func (p *printedOffsets) forget(partitions map[string][]int32) {
	p.committing.Lock()
	defer p.committing.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.last, func(tp topicPartition, _ *kgo.Record) bool {
		return slices.Contains(partitions[tp.topic], tp.partition)
	})
}
