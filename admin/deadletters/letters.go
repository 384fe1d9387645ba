// Package deadletters sends the dead letters of share groups back to their topics. A run is one call of [Resender.Run]. Its targets
// are the partitions to which the letters go back. The package is a Kafka client, and other projects cannot rely on its API.
//
// Letters stay in the dead letter topic. The committed offsets of the consumer group [admin.PositionGroup], called positions,
// say up to where they were sent back. A run of [Resender] writes the records and the position in one transaction. Thus a run
// can end at any moment without sending a letter twice, and a new run fences an earlier one.
//
// That is not enough for a share group with read_uncommitted, which is the default. Its members also get the records of an
// aborted transaction, so they would get them twice. For such a group, a run first stores the ends: the end offsets of its
// targets. After an interruption, the next run reads the targets from there on, and skips the letters whose records it finds.
package deadletters

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// SourceHeader is the header of a record that was sent back. It says where the letter is in the dead letter topic, as
// topic:partition:offset.
const SourceHeader = "gracchus.resent.from"

// Outcome says what happens to a letter. A run sends only the letters with the outcome Sent.
type Outcome string

// The outcomes.
const (
	Sent       Outcome = "sent"
	SentBefore Outcome = "sent-before"  // by a run that was interrupted
	Duplicate  Outcome = "duplicate"    // an earlier letter of this run has the same record
	Old        Outcome = "old"          // an earlier run may have sent the letter, so long ago that its position has expired
	NoContent  Outcome = "no-copy"      // the letter only names its record, without its key, value or headers
	OtherTopic Outcome = "other-topic"  // the group does not read the partition that the letter names
	Superseded Outcome = "superseded"   // the topic is compacted, and the record is no longer the last committed one with its key
	Undecided  Outcome = "undecided"    // the topic is compacted, and an open transaction hides whether it is superseded
	NoKey      Outcome = "no-key"       // the topic is compacted, so it refuses a record without a key
	TooLarge   Outcome = "too-large"    // the record exceeds the topic's size limit, which stops the run
	NotALetter Outcome = "not-a-letter" // the broker's headers are missing or malformed
	ignored    Outcome = ""             // the run ignores the letter: it is another group's, filtered out, or handled already
)

// Letter is a record of a dead letter topic.
type Letter struct {
	Partition int32   `json:"partition"` // of the dead letter topic
	Offset    int64   `json:"offset"`
	Outcome   Outcome `json:"outcome"`

	// Topic, SourcePartition and SourceOffset say where the original record was. Deliveries and Message say how it failed.
	// All five are empty for NotALetter.
	Topic           string `json:"topic"`
	SourcePartition int32  `json:"sourcePartition"`
	SourceOffset    int64  `json:"sourceOffset"`
	Deliveries      int    `json:"deliveries"`
	Message         string `json:"message"`
}

// isToBeSent reports whether the checks so far allow sending the letter. A letter gets the outcome Sent before its transaction.
func (l Letter) isToBeSent() bool { return l.Outcome == Sent }

// parse reads the headers of a letter. If the letter belongs to the group and contains its record, the outcome is Sent. That is
// provisional: later checks may replace it.
func parse(r *kgo.Record, group string) Letter {
	headers := map[string]string{} // those that the broker has added
	ownHeaderCount := 0            // the headers of the original record
	for _, h := range r.Headers {
		if strings.HasPrefix(h.Key, sharestatus.HeaderPrefix) {
			headers[h.Key] = string(h.Value)
		} else {
			ownHeaderCount++
		}
	}
	l := Letter{Partition: r.Partition, Offset: r.Offset, Outcome: NotALetter}
	owner, hasOwner := headers[sharestatus.HeaderGroup]
	if hasOwner && owner != group {
		l.Outcome = ignored
		return l
	}
	// With 31 and 63 bits, the numbers fit an int32 and an int64, and cannot be negative.
	partition, partitionErr := strconv.ParseUint(headers[sharestatus.HeaderPartition], 10, 31)
	offset, offsetErr := strconv.ParseUint(headers[sharestatus.HeaderOffset], 10, 63)
	if !hasOwner || headers[sharestatus.HeaderTopic] == "" || partitionErr != nil || offsetErr != nil {
		return l
	}
	l.Topic = headers[sharestatus.HeaderTopic]
	l.SourcePartition = int32(partition)
	l.SourceOffset = int64(offset)
	l.Message = headers[sharestatus.HeaderMessage]
	// the count is only displayed, so a malformed one does not matter
	l.Deliveries, _ = strconv.Atoi(headers[sharestatus.HeaderDeliveryCount])
	l.Outcome = Sent
	if r.Key == nil && r.Value == nil && ownHeaderCount == 0 {
		l.Outcome = NoContent
	}
	return l
}

// original returns the record that a letter holds, ready to be sent back. It drops the headers that the broker has added, and
// the SourceHeader of an earlier resending, and adds a new SourceHeader.
func original(r *kgo.Record, l Letter) *kgo.Record {
	o := &kgo.Record{Topic: l.Topic, Partition: l.SourcePartition, Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		if !strings.HasPrefix(h.Key, sharestatus.HeaderPrefix) && h.Key != SourceHeader {
			o.Headers = append(o.Headers, h)
		}
	}
	o.Headers = append(o.Headers, kgo.RecordHeader{
		Key:   SourceHeader,
		Value: []byte(resentFromPrefix(r.Topic, r.Partition) + strconv.FormatInt(r.Offset, 10)),
	})
	return o
}

// resentFromPrefix returns how the value of SourceHeader begins for the letters in a partition of the dead letter topic.
func resentFromPrefix(topic string, partition int32) string {
	return fmt.Sprintf("%s:%d:", topic, partition)
}
