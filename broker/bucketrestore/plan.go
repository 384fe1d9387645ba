package bucketrestore

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// Plan is what a restore brings back, and what it leaves out. gracchus restore --json prints it.
type Plan struct {
	Bucket    string    `json:"bucket"`
	KeyPrefix string    `json:"keyPrefix"`
	ZooKeeper string    `json:"zookeeper"`
	Topics    []*Topic  `json:"topics"`
	Skipped   []Skipped `json:"skipped"`
}

// Topic is a topic that the restore brings back.
type Topic struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// CountGuessed means that the number of partitions is a guess: the topic may have had more, without any uploaded segment.
	CountGuessed bool              `json:"partitionCountGuessed"`
	Config       map[string]string `json:"configs"`
	Partitions   []Partition       `json:"partitions"`

	inBucket *inventory.Topic
}

// Partition is a partition that the restore brings back.
type Partition struct {
	Partition   int32 `json:"partition"`
	StartOffset int64 `json:"startOffset"`
	EndOffset   int64 `json:"endOffset"` // after the last record in the bucket
	Segments    int   `json:"segments"`
	Bytes       int64 `json:"bytes"`
	// NewestTimestamp is in ms, or nil if no record has a timestamp.
	NewestTimestamp *int64 `json:"newestTimestamp"`
	// AbortedFrom has the first offset of each transaction whose end is not in the bucket. The restore aborts these.
	AbortedFrom []int64 `json:"abortedFrom"`

	log *inventory.Log
}

func newPartition(number int32, log *inventory.Log) Partition {
	p := Partition{
		Partition:   number,
		StartOffset: log.Start,
		EndOffset:   log.Next,
		Segments:    len(log.Segments),
		AbortedFrom: []int64{},
		log:         log,
	}
	for _, s := range log.Segments {
		p.Bytes += int64(s.Size)
		if s.MaxTimestamp >= 0 && (p.NewestTimestamp == nil || s.MaxTimestamp > *p.NewestTimestamp) {
			p.NewestTimestamp = &s.MaxTimestamp
		}
	}
	for _, producer := range log.Open {
		p.AbortedFrom = append(p.AbortedFrom, producer.TxnFirstOffset)
	}
	slices.Sort(p.AbortedFrom)
	return p
}

// Skipped describes objects that a restore does not use.
type Skipped struct {
	Topic     string `json:"topic"`
	ID        string `json:"id"`
	Partition *int32 `json:"partition"` // nil for a whole topic
	Segments  int    `json:"segments"`
	Reason    string `json:"reason"`
	// Loss means that the old cluster may have served these records, so skipping them loses data.
	Loss   bool   `json:"loss"`
	Detail string `json:"detail"` // a description for the operator
}

// The values of Skipped.Reason for whole topics. Those for segments are in package inventory.
const (
	reasonPresent  = "present"   // the cluster has the topic already
	reasonSameName = "same-name" // another topic in the bucket has the same name, and is restored in its place
	reasonConflict = "conflict"  // the topic cannot be created, for example because the cluster has another one of that name
)

func (p *Plan) skipTopic(t *inventory.Topic, reason, why string) {
	p.Skipped = append(p.Skipped, Skipped{
		Topic:    t.Name,
		ID:       t.ID.String(),
		Segments: len(t.Uploads),
		Reason:   reason,
		Loss:     reason == reasonConflict,
		Detail:   fmt.Sprintf("Topic %s with id %v is skipped: %s.", t.Name, t.ID, why),
	})
}

func (p *Plan) skipSegments(t *inventory.Topic, partition int32, log *inventory.Log) {
	for _, reason := range slices.Sorted(maps.Keys(log.Skipped)) {
		uploads := log.Skipped[reason]
		// Skipping diverged segments usually loses nothing: a later leader lacked their records, so the old cluster no longer served
		// them. The exception is a segment from before the restored log's first leader epoch. Then the partition may have started
		// over with an empty log, and the skipped segments may be its whole earlier history.
		lostHistory := reason == inventory.Diverged && log.SkipsHistory()
		p.Skipped = append(p.Skipped, Skipped{
			Topic:     t.Name,
			ID:        t.ID.String(),
			Partition: &partition,
			Segments:  len(uploads),
			Reason:    string(reason),
			Loss:      reason == inventory.Unreadable || reason == inventory.BelowGap || lostHistory,
			Detail: fmt.Sprintf("%s-%d: %s skipped, from offset %d: %s.", t.Name, partition,
				text.CountAs(len(uploads), "segment is", "segments are"), uploads[0].Start, explain(reason, log)),
		})
	}
}

// explain says why some segments of a log are skipped.
func explain(reason inventory.Reason, log *inventory.Log) string {
	uploads := log.Skipped[reason]
	switch reason {
	case inventory.Unreadable:
		return fmt.Sprintf("segment %v cannot be read: %v", uploads[0].ID, uploads[0].Damage)
	case inventory.Incomplete:
		return "the manifest is missing, as after an interrupted upload or deletion"
	case inventory.Deleted:
		return "the old cluster had deleted these records"
	case inventory.Diverged:
		if log.SkipsHistory() {
			return "the newest segments share no leader epoch with this earlier history, as when a partition begins again with an empty log"
		}
		return "a later leader did not have these records, as after an unclean election"
	default: // inventory.BelowGap
		return fmt.Sprintf("the bucket lacks the offsets %d to %d, and a log cannot have a gap", log.Gap, log.Start-1)
	}
}

func (p *Plan) has(reason string) bool {
	return slices.ContainsFunc(p.Skipped, func(s Skipped) bool { return s.Reason == reason })
}

func (p *Plan) topicsWithLosses() (names []string) {
	for _, s := range p.Skipped {
		if s.Loss {
			names = append(names, s.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
