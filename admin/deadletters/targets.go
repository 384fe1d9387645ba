package deadletters

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
)

// This file has what the Resender knows about the targets.
//
// In a compacted target, a letter could overwrite a newer value of its key. So the Resender first looks for newer values there, unless
// the user turns that check off with SendSuperseded.

type targetSettings struct {
	maxMessageBytes int // 0 if it is not known
	compacted       bool
}

// describeTargets asks for the settings of the targets. It ignores an authorization error, so that a user who is not allowed to
// read the settings can still send letters.
func (r *Resender) describeTargets(ctx context.Context) error {
	r.settings = map[string]targetSettings{}
	r.Unchecked = nil
	if len(r.Targets) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	described, err := r.Admin.DescribeTopicConfigs(ctx, r.Targets.Topics()...)
	if err != nil && !errors.As(err, new(*kadm.AuthError)) {
		return fmt.Errorf("ask for the settings of the queue's topics: %w", err)
	}
	for _, topic := range described {
		for _, c := range topic.Configs {
			s := r.settings[topic.Name]
			switch c.Key {
			case "max.message.bytes":
				s.maxMessageBytes, _ = strconv.Atoi(c.MaybeValue())
			case "cleanup.policy":
				s.compacted = strings.Contains(c.MaybeValue(), "compact")
			}
			r.settings[topic.Name] = s
		}
	}
	return nil
}

// noteIfCompactionUnknown is called for a target that gets a record with a key. If the target's settings could not be read, the run
// has not looked for newer values, although the target may be compacted. The target then goes into r.Unchecked, for a warning.
func (r *Resender) noteIfCompactionUnknown(topic string) {
	if _, known := r.settings[topic]; !known && !r.SendSuperseded && !slices.Contains(r.Unchecked, topic) {
		r.Unchecked = append(r.Unchecked, topic)
	}
}

// batchBytesLimit returns the size up to which letters share a transaction. A larger record goes alone. The size is at most half
// of any target's max.message.bytes, so that a batch stays well below what the target accepts.
func (r *Resender) batchBytesLimit() int {
	limit := maxBatchBytes
	for _, s := range r.settings {
		if s.maxMessageBytes > 0 {
			limit = min(limit, s.maxMessageBytes/2)
		}
	}
	return limit
}

type targetPartition struct {
	topic     string
	partition int32
}

func (l Letter) target() targetPartition { return targetPartition{l.Topic, l.SourcePartition} }

// groupReads reports whether the share group reads a partition. Only such a partition may get letters back.
func (r *Resender) groupReads(t targetPartition) bool { return r.Targets.Lookup(t.topic, t.partition) }

// explainRefusal improves the error with which a target has refused a transaction. A compacted topic refuses a record without a
// key, so if the target may be compacted and the transaction had such a letter, the new error names it.
//
// Normally the Resender skips such letters. It sends one only if it does not know that the target is compacted: the user is not
// allowed to read the settings, or they have just changed.
func (p *partitionRun) explainRefusal(ctx context.Context, err error) error {
	refused, ok := errors.AsType[*produceError](err)
	if !ok || !errors.Is(err, kerr.InvalidRecord) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	settings, _ := admin.TopicSettings(ctx, p.Producer, refused.topic, "cleanup.policy")
	if policy, known := settings["cleanup.policy"]; known && !strings.Contains(policy, "compact") {
		const reason = "it refuses a letter; see max.decompressed.message.bytes, and the relay headers if it is a relay topic"
		return explain.For(err, reason, "topic %s", refused.topic)
	}
	// Only the letters to send have records, so sent[i] is the letter of p.batch.records[i].
	sent := slices.DeleteFunc(slices.Clone(p.batch.letters), func(l Letter) bool { return !l.isToBeSent() })
	for i, record := range p.batch.records {
		if record.Topic == refused.topic && record.Key == nil {
			return fmt.Errorf("the letter at offset %d of partition %d has no key, which a compacted topic needs; "+
				"a run with DESCRIBE_CONFIGS on the topic skips such letters: %w",
				sent[i].Offset, sent[i].Partition, err)
		}
	}
	return err
}
