package records

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// A broker refuses a whole batch with one error code, which can have several causes, and kgo drops its message. This file finds the
// cause from the topic's settings and from the records.

// topicRules are the settings by which the brokers refuse records. They are empty if the user may not read them.
type topicRules struct {
	maxBatchBytes  int // max.message.bytes
	maxRecordBytes int // max.decompressed.message.bytes; 0 if the brokers lack it
	compacted      bool
	isRelay        bool
	hasMirrorState bool // the topic follows another cluster, or is fenced
}

func readTopicRules(ctx context.Context, from kmsg.Requestor, topic string) topicRules {
	const maxMessageBytes, cleanupPolicy = "max.message.bytes", "cleanup.policy"
	// Brokers show an inherited limit of records only if the request names it.
	settings, _ := admin.TopicSettings(ctx, from, topic,
		maxMessageBytes, mirrorconfig.RecordLimitSetting, cleanupPolicy, relayconfig.FailedTopic, mirrorconfig.TopicState)
	rules := topicRules{
		compacted:      strings.Contains(settings[cleanupPolicy], "compact"),
		hasMirrorState: settings[mirrorconfig.TopicState] != "",
	}
	rules.maxBatchBytes, _ = strconv.Atoi(settings[maxMessageBytes])
	rules.maxRecordBytes, _ = strconv.Atoi(settings[mirrorconfig.RecordLimitSetting])
	_, rules.isRelay = settings[relayconfig.FailedTopic] // every relay topic has this setting
	return rules
}

func (t topicRules) areKnown() bool { return t.maxBatchBytes > 0 }

// brokenRule returns the rule of the topic that this very record breaks, or "".
func (p *producer) brokenRule(r *kgo.Record) string {
	if p.rules.compacted && r.Key == nil {
		return "this record has no key, but a compacted topic needs keys"
	}
	if limit := p.rules.maxRecordBytes; p.compresses && limit > 0 && leastEncodedSize(r) > limit {
		return fmt.Sprintf("this record is larger than the %d bytes of %s; raise that setting, or write it with --compression none",
			limit, mirrorconfig.RecordLimitSetting)
	}
	return ""
}

// leastEncodedSize returns the size that a record has as the first of a batch, without the field for that size.
func leastEncodedSize(r *kgo.Record) int {
	encoded := kmsg.Record{Key: r.Key, Value: r.Value}
	for _, h := range r.Headers {
		encoded.Headers = append(encoded.Headers, kmsg.Header{Key: h.Key, Value: h.Value})
	}
	const sizeField = 1 // it has the value 0 here
	return len(encoded.AppendTo(nil)) - sizeField
}

// likelyReason returns the possible causes of an error that no single record explains. It returns "" if the usual sentence for the
// error code says it all.
func (p *producer) likelyReason(err error) string {
	const followsOrIsFenced = "the topic may follow another cluster, or be fenced; see gracchus.mirror.state in gracchus topic describe"
	isPolicy := errors.Is(err, kerr.PolicyViolation)
	switch {
	case errors.Is(err, kerr.InvalidTopicException): // its name is valid, because the topic exists
		return "it is an internal topic, and only the brokers write to it"
	case errors.Is(err, kerr.InvalidRecord) && p.rules.isRelay:
		return "a record of this batch has wrong relay headers: an unknown name that begins with relay., a malformed value, " +
			"relay.action without relay.id, both time headers, too long a delay, or half without a check topic"
	case isPolicy && !p.rules.areKnown():
		return "it may be a relay topic that is full, or " + followsOrIsFenced
	case isPolicy && p.rules.isRelay && !p.rules.hasMirrorState:
		return "too many records are pending or remembered, or its settings are invalid; see gracchus relay describe " + p.topic
	case isPolicy:
		return followsOrIsFenced
	}
	return ""
}

// explain returns the error for a record that has failed. The string "what" is its place in the input, and reason may be "".
func (p *producer) explain(what, reason string, err error) error {
	return fmt.Errorf("%s: %w", what, explain.For(p.cl.Explain(err), reason, "topic %s", p.topic))
}

// errAboveLimit ends the error for input that is too large for the topic.
var errAboveLimit = errors.New("which the topic accepts at most (max.message.bytes)")

// addSizeAdvice completes an error about the size of a record, if max.message.bytes alone does not explain it.
func (p *producer) addSizeAdvice(err error) error {
	isTooLarge := errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, errAboveLimit)
	switch {
	case isTooLarge && !p.rules.areKnown():
		return fmt.Errorf("%w; the command cannot read that setting, which needs DescribeConfigs, so it assumes the default", err)
	case isTooLarge && p.rules.isRelay:
		return fmt.Errorf("%w; a relay topic also keeps some of that room for the headers of its copies", err)
	}
	return err
}
