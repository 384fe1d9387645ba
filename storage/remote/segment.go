// Package remote describes the segments in tiered storage (KIP-405): their records in the topic __remote_log_metadata, the
// table that these records build, and the rules that choose segments to read and to delete. It does no I/O. Package objects
// stores the segments. Package tiering uploads them, and defines the words of uploads.
//
// A segment belongs to a log if its epochs agree with the log's lineage. After an unclean election, some segments may not.
package remote

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Partition names a partition. The id distinguishes a topic from an earlier one with the same name.
type Partition struct {
	protocol.TopicPartition
	TopicID protocol.TopicID
}

// SegmentID is a random id. Each attempt to upload a segment gets a new one.
type SegmentID [16]byte

// String returns the id as it stands in the keys of objects.
func (id SegmentID) String() string { return protocol.TopicID(id).String() }

// State is the state of a remote segment. The values are Kafka's.
type State int8

// The states in their order. A segment whose upload has failed skips CopyFinished.
const (
	CopyStarted State = iota
	CopyFinished
	DeleteStarted
	DeleteFinished
)

// Epoch is a leader epoch and its first offset.
type Epoch struct {
	Epoch int32
	Start int64
}

// Segment describes a remote segment. A segment in a [Table] is immutable.
type Segment struct {
	Partition      *Partition // all segments of a table share it
	ID             SegmentID
	Start, End     int64 // the first and the last offset
	MaxTimestamp   int64
	EventTimestamp int64   // when the upload began
	Epochs         []Epoch // in ascending order; the first one begins at Start, or at the log start offset if that was higher
	Custom         []byte  // the custom metadata of KIP-917, which only package objects interprets; may be nil
	Broker         int32   // the broker that uploaded it
	Size           int32   // the size of the segment's file
	State          State
}

// firstOffsetWithEpoch returns the lowest offset by which the segment can be found. It is above Start if the log started inside the
// segment when it was uploaded.
func (s *Segment) firstOffsetWithEpoch() int64 { return max(s.Start, s.Epochs[0].Start) }

func (s *Segment) String() string {
	return fmt.Sprintf("remote segment %v of %v (offsets %d to %d)", s.ID, s.Partition.TopicPartition, s.Start, s.End)
}
