package diagnose

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

// RelayTopic is a relay topic with its settings and the reports of its leaders. "gracchus relay
// describe --json" prints it, so the JSON names must not change.
type RelayTopic struct {
	Name string `json:"name"`
	// Error says why the settings are not known. The routes and the named topics are empty then.
	Error          string       `json:"error,omitempty"`
	Routes         []RelayRoute `json:"routes"`
	AlternateTopic string       `json:"alternateTopic,omitempty"`
	FailedTopic    string       `json:"failedTopic"`
	CheckTopic     string       `json:"checkTopic,omitempty"`
	// Config has the relay settings that are set for the topic, without the defaults.
	Config map[string]string `json:"config"`
	// Missing has the named topics that do not exist. It leaves out those that the user may not see.
	Missing    []string         `json:"missingTopics"`
	Partitions []RelayPartition `json:"partitions"`
	Weak       []WeakTopic      `json:"-"`
}

// WeakTopic is a topic that a relay topic writes to, and that accepts only smaller records or is less durable than the relay
// topic.
type WeakTopic struct {
	Name  string
	Lacks []string // such as "min.insync.replicas=1 instead of 2"
}

// RelayRoute forwards the records that meet a condition to a target topic.
type RelayRoute struct {
	Target    string `json:"target"`
	Condition string `json:"condition"`
}

// RelayPartition is the report of a leader. If there is no report, State and Error say why.
type RelayPartition struct {
	relaystatus.Partition
	Leader int32 `json:"leader"` // −1 if there is none
}

// The values of RelayPartition.State for a partition without a report.
const (
	RelayNoLeader    = "no-leader"
	RelayUnsupported = "unsupported" // the leader is a broker of Kafka
	RelayNoReport    = "no-report"   // the leader does not respond, or has not begun to lead
)

// Counted reports whether the partition's counts are known. Otherwise they are 0, but records may be pending.
func (p *RelayPartition) Counted() bool { return p.State == relaystatus.Running }

// Total adds up the counts of the partitions. Only OverdueMS is their maximum instead. uncounted is the number
// of partitions whose counts are not known.
func (t *RelayTopic) Total() (sum relaystatus.Partition, uncounted int) {
	sum.Failed = map[string]int64{}
	for _, p := range t.Partitions {
		if !p.Counted() {
			uncounted++
			continue
		}
		sum.Undecided += p.Undecided
		sum.Waiting += p.Waiting
		sum.Ready += p.Ready
		sum.Unread += p.Unread
		sum.Unanswered += p.Unanswered
		sum.Duplicates += p.Duplicates
		sum.DedupIDs += p.DedupIDs
		sum.OverdueMS = max(sum.OverdueMS, p.OverdueMS)
		for name, n := range p.Failed {
			sum.Failed[name] += n
		}
	}
	return sum, uncounted
}

// DedupWindowMS returns the time within which the topic drops duplicates, or 0 if it drops none.
func (t *RelayTopic) DedupWindowMS() int64 {
	ms, _ := strconv.ParseInt(strings.TrimSpace(t.Config[relayconfig.DedupWindowMS]), 10, 64) // the brokers have checked it
	return ms
}

// NamedTopics returns the targets and the alternate, failed and check topics, sorted and each once.
func (t *RelayTopic) NamedTopics() []string {
	names := []string{t.AlternateTopic, t.FailedTopic, t.CheckTopic}
	for _, r := range t.Routes {
		names = append(names, r.Target)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" })
}

// RoleOf returns three phrases about a named topic, for use in messages. role is what the topic is for, effect is what happens
// if the topic is missing, and advice says how to stop using it.
func (t *RelayTopic) RoleOf(name string) (role, effect, advice string) {
	effect = "its copies go to the failed topic"
	advice = "name another topic with gracchus config alter topic " + t.Name
	switch name {
	case t.FailedTopic:
		return "failed topic", "records that fail stay pending", advice
	case t.CheckTopic:
		return "check topic", "no check reaches the service", advice
	case t.AlternateTopic:
		return "alternate topic", effect, advice
	}
	return "target", effect, fmt.Sprintf("remove the route with gracchus relay route remove %s %s", t.Name, name)
}

// IsMissing reports whether a named topic does not exist.
func (t *RelayTopic) IsMissing(topic string) bool { return slices.Contains(t.Missing, topic) }

// BlockedName returns the name of a partition that does not accept forwarded records, such as "orders-3". If the partitions of
// its topic are not known, it returns only the topic's name.
func BlockedName(b relaystatus.Blocked) string {
	if b.Partition < 0 {
		return b.Topic
	}
	return fmt.Sprintf("%s-%d", b.Topic, b.Partition)
}
