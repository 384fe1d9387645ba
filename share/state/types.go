package state

import (
	"errors"
	"iter"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Key names a share-partition.
type Key struct {
	Group     string
	TopicID   protocol.TopicID
	Partition int32
}

// String returns group:topicId:partition. That is the key in FindCoordinator, and its hash selects
// the partition of __share_group_state.
func (k Key) String() string {
	return k.Group + ":" + k.TopicID.String() + ":" + strconv.Itoa(int(k.Partition))
}

// ParseKey reads the result of Key.String. The group may contain colons.
func ParseKey(s string) (k Key, ok bool) {
	// Search from the end: last is the colon before the partition, and first is the one before the topic id.
	last := strings.LastIndexByte(s, ':')
	first := strings.LastIndexByte(s[:max(last, 0)], ':')
	if first <= 0 {
		return Key{}, false
	}
	id, idErr := protocol.ParseTopicID(s[first+1 : last])
	partition, err := strconv.ParseInt(s[last+1:], 10, 32)
	return Key{Group: s[:first], TopicID: id, Partition: int32(partition)}, idErr == nil && err == nil
}

// DeliveryState is the state of a record in a share-partition. The numbers are Kafka's.
type DeliveryState int8

const (
	Available    DeliveryState = 0
	Acquired     DeliveryState = 1 // the partition's leader keeps it only in memory, and does not write it
	Acknowledged DeliveryState = 2
	Archiving    DeliveryState = 3 // it has failed for good, but its dead letter is not written yet
	Archived     DeliveryState = 4
)

// Final reports whether the group is done with a record in this state.
func (s DeliveryState) Final() bool { return s == Acknowledged || s == Archived }

// Batch is a range of offsets that have the same state and delivery count.
type Batch struct {
	First, Last int64
	State       DeliveryState
	Count       int16 // the delivery count
	// Kafka's format lacks the next two fields. They are 0 if a broker that does not know them has stored the batch.
	Cause Cause // set in the state Archiving
	DueMS int64 // the Unix time at which the back-off of an available batch ends; 0 without a back-off
}

// Cause says why a record gets a dead letter. The numbers are stored, so they must not change.
type Cause int8

const (
	UnknownCause  Cause = 0
	Rejected      Cause = 1
	DeliveryLimit Cause = 2
	LockExpired   Cause = 3 // the lock of the last delivery has expired
	TTLExpired    Cause = 4
)

// NoOffset is the start offset of a share-partition that has not been fetched yet. An Update with NoOffset leaves the start offset
// unchanged.
const NoOffset int64 = -1

// State is what is stored of a share-partition.
type State struct {
	StateEpoch  int32 // the version of the state's initialization; it fences writes that are based on an earlier one
	StartOffset int64 // all records below it are done
	// Batches are sorted, do not overlap, and begin at StartOffset or later. An offset in no batch is available, and has a
	// delivery count of 0. A large state has its batches in pages, and Batches is then empty. The method All works in both cases.
	Batches []Batch
	// pages has the batches of a large state in packed form.
	pages []page
}

// All iterates over the batches in order.
func (s State) All() iter.Seq[Batch] {
	return func(yield func(Batch) bool) {
		for _, b := range s.Batches {
			if !yield(b) {
				return
			}
		}
		for _, p := range s.pages {
			unpacker := coder{dueBase: p.dueBase}
			for b := range unpacker.batches(p.data) {
				if !yield(b) {
					return
				}
			}
		}
	}
}

// Update is a change of a State. It never makes a final record available, and never moves the start
// offset back.
type Update struct {
	StateEpoch  int32 // the epoch of the State that the leader has read
	LeaderEpoch int32 // the epoch of the share-partition's leader
	StartOffset int64
	Batches     []Batch // only those that have changed
}

// Summary is a State without its batches.
type Summary struct {
	StateEpoch    int32
	LeaderEpoch   int32
	StartOffset   int64
	CompleteCount int32 // the number of final records from StartOffset on; −1 if StartOffset is NoOffset
}

// Lag returns the number of unfinished records in a log that has this end and these gaps. It can be too high if CompleteCount may
// include some gaps, but not all.
func (s Summary) Lag(end int64, gaps record.Gaps) int64 {
	complete := int64(max(s.CompleteCount, 0))
	inGaps := gaps.Count(s.StartOffset, end)
	done := complete + inGaps
	if s.mayCountGap(gaps) {
		done = max(complete, inGaps)
	}
	return max(end-s.StartOffset-done, 0)
}

// mayCountGap reports whether CompleteCount is large enough to include a gap. A log stores a gap as record batches without records. A
// group skips each of them at once, and then counts its offsets as complete, as far as 32 bits allow.
func (s Summary) mayCountGap(gaps record.Gaps) bool {
	for _, g := range gaps {
		if g.To > s.StartOffset {
			firstBatch := min(g.To-g.From-1, record.GuessedGapOffsets) // the least size of the gap's first batch; the gap's last offset may be in another batch
			return g.From < s.StartOffset || int64(s.CompleteCount) >= firstBatch
		}
	}
	return false
}

// ErrNotInitialized means that a share-partition has no state. Its group has never been assigned the
// partition, or the state was deleted. It wraps kerr.InvalidRequest.
var ErrNotInitialized = apierror.New(kerr.InvalidRequest, "The share partition is not initialized.")

// Stale reports whether an error means that the state that the caller has is out of date.
func Stale(err error) bool {
	return errors.Is(err, kerr.FencedLeaderEpoch) || errors.Is(err, kerr.FencedStateEpoch) || errors.Is(err, ErrNotInitialized)
}
