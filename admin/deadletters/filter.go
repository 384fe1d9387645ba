package deadletters

import (
	"crypto/sha256"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Filter chooses the dead letters to send back. A letter must meet all its conditions. A nil or zero field is no condition.
type Filter struct {
	Key       []byte // of the record that failed
	Partition *int32 // of the dead letter topic
	// FromOffset and ToOffset are the first and the last offset in the dead letter topic.
	FromOffset, ToOffset *int64
	// Since and Before limit the time at which the record became a letter.
	Since, Before time.Time
}

// ErrTooManyFilters means that there is no room to remember another filter. Each use of a filter is stored in the metadata of a
// committed offset, so that its letters are not sent again later. Brokers limit the size of that metadata.
var ErrTooManyFilters = errors.New("too many runs with different filters are remembered")

// condition is the comparable form of a Filter, without its partition. Its ranges include their first and their last value.
type condition struct {
	Key                  [16]byte // the beginning of the key's hash, or zeros for any key
	FromOffset, ToOffset int64
	FromMS, ToMS         int64
}

// noFilter is the condition that matches every letter.
var noFilter = condition{ToOffset: math.MaxInt64, FromMS: math.MinInt64, ToMS: math.MaxInt64}

func shortHash(key []byte) [16]byte {
	sum := sha256.Sum256(key)
	return [16]byte(sum[:16])
}

// SelectsWithinPartition reports whether the filter selects only some letters within a partition.
func (f *Filter) SelectsWithinPartition() bool { return f.condition() != noFilter }

func (f *Filter) condition() condition {
	c := noFilter
	if f.Key != nil {
		c.Key = shortHash(f.Key)
	}
	if f.FromOffset != nil {
		c.FromOffset = *f.FromOffset
	}
	if f.ToOffset != nil {
		c.ToOffset = *f.ToOffset
	}
	if !f.Since.IsZero() {
		c.FromMS = f.Since.UnixMilli()
	}
	if !f.Before.IsZero() {
		c.ToMS = f.Before.UnixMilli() - 1
	}
	return c
}

func (c condition) matches(r *kgo.Record) bool {
	ms := r.Timestamp.UnixMilli()
	inOffsets := r.Offset >= c.FromOffset && r.Offset <= c.ToOffset
	inTime := ms >= c.FromMS && ms <= c.ToMS
	if !inOffsets || !inTime {
		return false
	}
	if c.Key == noFilter.Key {
		return true
	}
	return r.Key != nil && shortHash(r.Key) == c.Key
}
