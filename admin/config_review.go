package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Review says what a user must know before a change of settings.
type Review struct {
	// Losses has the settings whose change can delete records, each with a text such as "deletes older records".
	Losses map[string]string
	// Doubts has the settings for which it is unknown whether the change deletes records, each with the cause.
	Doubts map[string]string
	// Warnings has a sentence for each loss, each doubt and each other risk.
	Warnings []string
	// Dangerous says that the change can delete records, cannot be undone, or can stop clients.
	Dangerous bool
}

// Review compares a change with the state of its resource. It sends no request.
func (c ConfigChange) Review(s ConfigState) Review {
	var r Review
	r.Losses, r.Doubts = c.findLosses(s)
	for _, name := range c.names() {
		if loss := r.Losses[name]; loss != "" {
			r.Warnings = append(r.Warnings, fmt.Sprintf("the change of %s of %s can lose records: it %s", name, c.Resource, loss))
		}
		if doubt := r.Doubts[name]; doubt != "" {
			r.Warnings = append(r.Warnings, fmt.Sprintf("the change of %s of %s is not checked: %s", name, c.Resource, doubt))
		}
		switch c.Resource.Type {
		case kmsg.ConfigResourceTypeTopic:
			r.Warnings = append(r.Warnings, c.topicRisks(name, s)...)
		case kmsg.ConfigResourceTypeBroker:
			r.Warnings = append(r.Warnings, brokerRisks(name)...)
		}
	}
	if c.changesRules() {
		r.Warnings = append(r.Warnings, c.ruleRisks(s)...)
	}
	// Each warning up to here makes the change dangerous. The notes that follow do not.
	r.Dangerous = len(r.Warnings) > 0
	if len(c.Set) > 0 {
		r.Warnings = append(r.Warnings, s.Rules.Warnings()...)
	}
	if c.Resource.Type == kmsg.ConfigResourceTypeTopic {
		r.Warnings = append(r.Warnings, c.topicNotes(s)...)
	}
	return r
}

// topicRisks returns the warnings about one setting of a topic. Review itself adds the warning about lost records.
func (c ConfigChange) topicRisks(name string, s ConfigState) []string {
	topic := c.Resource.Name
	values := changedValues{c, s.Values}
	before := values.Before(name)
	after := values.After(name)
	if target, isRoute := strings.CutPrefix(name, relayconfig.RoutePrefix); isRoute {
		// Only changing or deleting an existing route can take a target away from records that are not forwarded yet.
		isNewRoute := !s.Values[name].IsOwn(c.Resource)
		keepsValue := slices.Contains(c.Set, Property{name, s.Values.Text(name)})
		if isNewRoute || keepsValue {
			return nil
		}
		return sentence("the change of the route from %s to %s also applies to pending records; "+
			"those without any route go to the alternate topic, or else to the failed topic", topic, target)
	}
	switch name {
	case remoteconfig.TopicEnable: // remote.storage.enable
		if before != "true" && after == "true" {
			return sentence("topic %s becomes tiered, which cannot be switched off again", topic)
		}
	case "segment.ms", "segment.bytes", "max.compaction.lag.ms":
		if isLower(after, before) {
			return sentence("with a lower %s, topic %s sooner deletes the records that are beyond its retention, "+
				"or that compaction may remove", name, topic)
		}
	case groupconfig.TopicEnable:
		if before == "true" && after != "true" {
			return sentence("topic %s stops taking dead letters; the failed jobs of a queue that writes them there wait, "+
				"and can hold it up", topic)
		}
	}
	return nil
}

// topicNotes returns the warnings about a change of a topic that do not make it dangerous, because it can be undone.
func (c ConfigChange) topicNotes(s ConfigState) (warnings []string) {
	values := changedValues{c, s.Values}
	if values.Changes(minInSyncReplicas) {
		minInSync, _ := strconv.Atoi(values.After(minInSyncReplicas)) // 0 if it is not known
		warnings = MinInSyncWarnings(c.Resource.Name, s.Replicas, minInSync)
	}
	if protocol.IsOwnTopic(c.Resource.Name) {
		own := fmt.Sprintf("%s belongs to the brokers, so a wrong value can stop groups, transactions or tiered storage", c.Resource)
		warnings = append(warnings, own)
	}
	return warnings
}

// brokerRisks is like topicRisks, for a setting of brokers.
func brokerRisks(name string) []string {
	switch name {
	case "listeners", "advertised.listeners", "listener.security.protocol.map",
		"max.connections", "max.connections.per.ip", "max.connections.per.ip.overrides", "max.connection.creation.rate":
		return sentence("a wrong value of %s locks out clients, other brokers and the console", name)
	case "message.max.bytes", minInSyncReplicas:
		return sentence("%s is also the default of the brokers' own topics, so a wrong value stops groups and transactions", name)
	}
	return nil
}

// BeyondRetention describes the records that a topic's new retention.ms will delete: those that are older than Trim.At.
// It returns nil unless the change sets a finite retention.ms.
func (c ConfigChange) BeyondRetention(s ConfigState, now time.Time) *Trim {
	values := changedValues{c, s.Values}
	const retentionMS = "retention.ms"
	if c.Resource.Type != kmsg.ConfigResourceTypeTopic || !values.Changes(retentionMS) {
		return nil
	}
	ms, err := strconv.ParseInt(values.After(retentionMS), 10, 64)
	if err != nil || ms < 0 {
		return nil
	}
	return &Trim{Topic: c.Resource.Name, At: new(time.UnixMilli(now.UnixMilli() - ms))}
}

func isLower(value, other string) bool {
	a, errA := strconv.ParseInt(value, 10, 64)
	b, errB := strconv.ParseInt(other, 10, 64)
	return errA == nil && errB == nil && a < b
}

func sentence(format string, args ...any) []string { return []string{fmt.Sprintf(format, args...)} }
