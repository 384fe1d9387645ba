package records

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// member reads the partitions that its group assigns to it. Package kgo handles the membership.
// A records.Reader fetches, because only that bounds the memory of decompressed records.
//
// kgo calls the methods assigned, offsetsFetched, revoked and lost. Each of them interrupts the present read, and the method run
// then begins another.
type member struct {
	flags   consumeFlags
	timeout time.Duration
	printer *printer
	reader  *records.Reader
	printed *printedOffsets

	// mu is held while records are printed and marked, so that a partition is not revoked in between.
	mu             sync.Mutex
	next           map[topicPartition]int64 // the next offset to read in each assigned partition
	joined         bool
	lastActivityAt time.Time          // the time of the last record, or of the last change of the assignment
	cancelRead     context.CancelFunc // ends the reading of the present assignment
}

type topicPartition struct {
	topic     string
	partition int32
}

// These values of member.next say that the next offset to read is not known yet.
const (
	startAtEnd              = -1 // reading begins at the end of the partition
	awaitingCommittedOffset = -2 // reading begins at the committed offset, which has not been fetched yet
)

// oldestOffset begins a partition at its oldest record. If offset 0 is deleted, a records.Reader goes on with the oldest that exists.
const oldestOffset = 0

// change interrupts the reading, and runs the given function with the lock held. member.run then reads with the new assignment.
func (m *member) change(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cancelRead()
	m.lastActivityAt = time.Now()
	do()
}

func (m *member) assigned(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	if m.flags.onAssigned != nil {
		m.flags.onAssigned()
	}
	m.change(func() {
		m.joined = true
		for topic, partitions := range added {
			for _, partition := range partitions {
				m.next[topicPartition{topic, partition}] = awaitingCommittedOffset
			}
		}
	})
}

// offsetsFetched stores the committed offsets of newly assigned partitions. It returns no offsets, so that kgo itself fetches nothing.
func (m *member) offsetsFetched(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	m.change(func() {
		for topic, partitions := range offsets {
			for partition, o := range partitions {
				if tp := (topicPartition{topic, partition}); m.next[tp] == awaitingCommittedOffset {
					m.next[tp] = o.EpochOffset().Offset
					if m.next[tp] < 0 {
						m.next[tp] = m.defaultOffset()
					}
				}
			}
		}
	})
	return map[string]map[int32]kgo.Offset{}, nil
}

// defaultOffset returns where to begin in a partition without a valid committed offset.
func (m *member) defaultOffset() int64 {
	if m.flags.fromBeginning || m.flags.exit { // with --exit, beginning at the end would read nothing
		return oldestOffset
	}
	return startAtEnd
}

func (m *member) revoked(ctx context.Context, cl *kgo.Client, revoked map[string][]int32) {
	m.change(func() {
		for topic, partitions := range revoked {
			for _, partition := range partitions {
				delete(m.next, topicPartition{topic, partition})
			}
		}
	})
	_ = m.printed.commit(ctx, cl) // after a failure, the next member prints some records again
	m.printed.forget(revoked)
}

func (m *member) lost(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
	m.change(func() {
		m.joined = false
		clear(m.next)
	})
	m.printed.forget(lost)
}

// run prints records until ctx ends, or until --exit or --max-messages say so. Each pass of its loop reads with a copy of the
// current assignment.
func (m *member) run(ctx context.Context) error {
	lastCompleteReadAt := time.Now() // when a read last covered all assigned partitions
	for ctx.Err() == nil {
		m.mu.Lock()
		readCtx, cancelRead := context.WithCancel(ctx)
		m.cancelRead = cancelRead
		next := maps.Clone(m.next)
		readBeganAt := time.Now()
		m.mu.Unlock()

		// read returns when it is interrupted, or with --exit at the ends of the partitions. It returns early, with a skipReason, if it
		// cannot read a partition for now, for example because the partition's offsets cannot be listed.
		skipReason, err := m.read(readCtx, next)
		interrupted := readCtx.Err() != nil // the assignment has changed, or ctx has ended
		cancelRead()
		if interrupted && (err == nil || errors.Is(err, context.Canceled)) {
			continue // any other error counts even after an interruption
		}
		gone, isBeyondEnd := errors.AsType[*records.OffsetGoneError](err)
		switch {
		case isBeyondEnd: // a position is beyond the end of its partition
			m.change(func() {
				if !interrupted { // after an interruption, the position may belong to an earlier assignment
					m.forgetPosition(topicPartition{gone.Topic, gone.Partition})
				}
			})
		case err != nil:
			return err
		case skipReason != nil: // the read has skipped a partition; with --exit, that must not last longer than --timeout
			if m.flags.exit && time.Since(lastCompleteReadAt) > m.timeout {
				return skipReason
			}
		default:
			lastCompleteReadAt = time.Now()
			if m.flags.exit && m.hasFinished(ctx, readBeganAt) {
				return nil
			}
		}
		// With --exit, the member ends after the time Quiet without records. The pause is a small part of that time.
		pause := Quiet / 25
		_ = async.Sleep(ctx, pause) // the loop sees the end of ctx
	}
	return ctx.Err()
}

// forgetPosition treats a partition as if it had no committed offset. The caller holds m.mu.
func (m *member) forgetPosition(tp topicPartition) {
	hasPosition := m.next[tp] > oldestOffset // false for offset 0, for an offset not known yet, and for an unassigned partition
	if hasPosition {
		m.next[tp] = m.defaultOffset()
	}
}
