package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
)

// TrimmedPartition is a partition in the plan of a [Trim]. It is also the JSON of "gracchus topic trim".
type TrimmedPartition struct {
	Topic          string `json:"topic"`
	Partition      int32  `json:"partition"`
	StartOffset    int64  `json:"startOffset"` // before the trim
	NewStartOffset int64  `json:"newStartOffset"`
	EndOffset      int64  `json:"endOffset"`
	Records        int64  `json:"records"` // the number of offsets to delete
	Trimmed        bool   `json:"trimmed"`
}

// Trim says which of the oldest records of a topic are to be deleted.
type Trim struct {
	Topic      string
	Partitions []int32 // none means all
	// If Offset is set, the records below it are deleted. Otherwise, if At is set, the older records are. If both are nil, all are.
	Offset *int64
	At     *time.Time

	// Plan sets these.
	client   *kgo.Client
	leaders  kadm.PartitionDetails // the partitions with their leaders
	settings ConfigValues          // empty if the user may not see them
}

// Plan returns the new start of each partition. It fails if one of them cannot be trimmed.
func (t *Trim) Plan(ctx context.Context, cl *kgo.Client) (plan []TrimmedPartition, err error) {
	if err := t.prepare(ctx, cl); err != nil {
		return nil, err
	}
	starts, err := t.offsets(ctx, cl, Earliest)
	if err != nil {
		return nil, err
	}
	ends, err := t.offsets(ctx, cl, Latest) // read before the search by time, so that records written during it are not deleted
	if err != nil {
		return nil, err
	}
	var since map[int32]int64 // the first offset at or after the time At, or -1 if all records are older
	if t.At != nil {
		since, err = t.offsets(ctx, cl, max(t.At.UnixMilli(), 0)) // negative timestamps have special meanings
		if err != nil {
			return nil, err
		}
	}
	for _, n := range t.Partitions {
		start, end := starts[n], ends[n]
		to := end
		if t.Offset != nil {
			to = *t.Offset
			if to > end {
				return nil, &explain.Error{
					Text: fmt.Sprintf("partition %d of topic %s ends at offset %d, before %d; "+
						"select partitions with --partition, or delete all records with --empty", n, t.Topic, end, to),
					Err: kerr.OffsetOutOfRange,
				}
			}
		} else if t.At != nil && since[n] >= 0 {
			to = min(since[n], end)
		}
		to = max(to, start) // the records before start are gone already
		plan = append(plan, TrimmedPartition{
			Topic:          t.Topic,
			Partition:      n,
			StartOffset:    start,
			NewStartOffset: to,
			EndOffset:      end,
			Records:        to - start,
		})
	}
	return plan, nil
}

// prepare sets the unexported fields, and completes t.Partitions. It refuses topics whose records the brokers would not delete.
func (t *Trim) prepare(ctx context.Context, cl *kgo.Client) error {
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, t.Topic)
	found := topics[t.Topic]
	if err == nil {
		err = found.Err
	}
	if err != nil {
		return explain.For(err, "", "topic %s", t.Topic)
	}
	if found.IsInternal || protocol.IsOwnTopic(t.Topic) {
		return fmt.Errorf("topic %s belongs to the brokers, and only they delete its records", t.Topic)
	}
	t.leaders = found.Partitions
	if len(t.Partitions) == 0 {
		t.Partitions = found.Partitions.Numbers()
	}
	t.Partitions = lists.Distinct(t.Partitions)
	for _, n := range t.Partitions {
		if _, exists := found.Partitions[n]; !exists {
			return &explain.Error{Text: fmt.Sprintf("topic %s has no partition %d", t.Topic, n), Err: kerr.UnknownTopicOrPartition}
		}
	}
	settings, _ := TopicResource(t.Topic).Describe(ctx, cl) // if the user may not see them, the brokers refuse later
	t.client = cl
	t.settings = settings
	if policy, known := settings["cleanup.policy"]; known && !strings.Contains(policy.Text(), "delete") {
		return fmt.Errorf("topic %s has cleanup.policy=%s, and records can be deleted only with delete or compact,delete; "+
			"see gracchus config alter topic", t.Topic, policy.Text())
	}
	if strings.EqualFold(settings[relayconfig.Enable].Text(), "true") {
		return fmt.Errorf("topic %s is a relay topic, and only the brokers delete its records", t.Topic)
	}
	if mirrorconfig.State(settings[mirrorconfig.TopicState].Text()).IsCopy() {
		return fmt.Errorf("topic %s follows the mirror %s; trim it at the source", t.Topic, settings[mirrorconfig.TopicMirror].Text())
	}
	return CheckNotLostRelay(ctx, cl, t.Topic) // also refuse a relay topic that has lost its settings in a restore
}

// Execute deletes the records, and sets Trimmed in the partitions that are done. It returns an error for each partition that fails.
func (t *Trim) Execute(ctx context.Context, client *kadm.Client, plan []TrimmedPartition) (failed []error) {
	offsets := kadm.Offsets{}
	for _, p := range plan {
		if p.Records > 0 {
			offsets.AddOffset(p.Topic, p.Partition, p.NewStartOffset, -1) // -1: no leader epoch
		}
	}
	deleted, requestErr := client.DeleteRecords(ctx, offsets)
	policyReason := sync.OnceValue(func() string { return t.policyReason(ctx) })
	for i := range plan {
		p := &plan[i]
		r, responded := deleted.Lookup(p.Topic, p.Partition)
		if !responded && p.Records > 0 { // a partition with nothing to delete was not in the request, and counts as done
			r.Err = requestErr
			if r.Err == nil {
				r.Err = errors.New("its leader did not respond")
			}
		}
		p.Trimmed = r.Err == nil
		if errors.Is(r.Err, kerr.PolicyViolation) {
			failed = append(failed, explain.For(r.Err, policyReason(), "topic %s", p.Topic))
		} else if !p.Trimmed {
			failed = append(failed, explain.For(r.Err, "", "partition %d of topic %s", p.Partition, p.Topic))
		}
	}
	return failed
}
