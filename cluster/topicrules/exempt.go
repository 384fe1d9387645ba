package topicrules

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file lists what topics need not obey, because their creator has no choice.

func (t Topic) hasAllowedName(pattern Pattern) bool {
	if pattern.Text == "" || pattern.Matches(t.Name) {
		return true
	}
	// The helper topics of a relay topic are named after it.
	for _, suffix := range []string{relayconfig.FailedSuffix, relayconfig.CheckSuffix} {
		if relay, isOfRelay := strings.CutSuffix(t.Name, suffix); isOfRelay && pattern.Matches(relay) {
			return true
		}
	}
	return protocol.IsOwnTopic(t.Name) || t.isOfStreams() || t.isOfQueue()
}

// isOfQueue reports whether the topic is a dead letter topic that is named after its queue.
func (t Topic) isOfQueue() bool {
	return groupconfig.TakesDeadLetters(t.Overrides) && strings.HasPrefix(t.Name, groupconfig.DefaultDeadLetterPrefix)
}

// streamsSettings are the settings that Kafka Streams chooses for its internal topics.
var streamsSettings = []string{"cleanup.policy", "retention.ms", "segment.bytes", "min.compaction.lag.ms", "message.timestamp.type"}

// boundFor returns the part of a bound that the topic must obey, or nil.
func (t Topic) boundFor(b *Bound) *Bound {
	switch {
	case protocol.IsOwnTopic(t.Name):
		return nil
	case mirrorconfig.StateOf(t.Overrides).IsCopy() && isFromSource(b.Subject):
		return nil
	case relayconfig.Enabled(t.Overrides) && relayconfig.Required()[b.Subject] != "":
		return nil
	case t.isOfStreams() && slices.Contains(streamsSettings, b.Subject):
		return nil
	case b.Subject == ruleconfig.Partitions && (t.isOfStreams() || t.isOfQueue()):
		// Streams needs as many partitions as its input has, which may be older than the rule. Dead letters need few.
		return &Bound{Subject: b.Subject, Max: b.Max}
	}
	return b
}

// isFromSource reports whether a mirror's copy gets a subject from its source.
func isFromSource(subject string) bool {
	return subject == ruleconfig.Partitions || slices.Contains(mirrorconfig.CopiedSettings(), subject)
}

// Kafka Streams ends the names of its repartition topics in these ways. The second is for joins by a foreign key.
var repartitionName = lazyregexp.New(`-repartition$|-(?i:subscription-(registration|response))(-\d+)?-topic$`)

// IsRepartitionName reports whether a topic is named like a repartition topic.
func IsRepartitionName(name string) bool { return repartitionName().MatchString(name) }

// isOfStreams reports whether Kafka Streams has created the topic for its own use.
func (t Topic) isOfStreams() bool {
	return t.isRepartition() || (t.hasStreamsSettings() && strings.HasSuffix(t.Name, "-changelog"))
}

// isRepartition reports whether the topic is a repartition topic. Streams gives it no retention, and trims what it has read.
func (t Topic) isRepartition() bool {
	return t.hasStreamsSettings() && IsRepartitionName(t.Name)
}

// hasStreamsSettings looks for two settings that Streams gives to each of its topics. They keep a topic from counting as one of
// Streams by its name alone.
func (t Topic) hasStreamsSettings() bool {
	return t.Overrides["cleanup.policy"] != "" && t.Overrides["message.timestamp.type"] != ""
}
