package review

import (
	"maps"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// After a restore or a rebuild, the settings may be outdated or lost, and acting on them could destroy records. So the brokers
// wait for the operator to confirm a topic in three cases: its settings would delete records, it is a relay topic, or queues read
// it.

// Topic is what the brokers remember about a restored or rebuilt topic. It is stored in a znode.
type Topic struct {
	ID string `json:"id,omitempty"` // empty for a topic from before Kafka 2.8
	// Rebuilt means that a rebuild has found the topic in log directories, so ID is current. An id from a backup may be outdated.
	Rebuilt bool `json:"rebuilt,omitempty"`
	// InventedID means that a rebuild has made up the id, because it has seen only logs without one, such as empty logs. The true
	// id may still turn up in the logs of another broker. The first broker that starts writes the invented id to its logs. The id
	// is final from then on, so that broker clears the field.
	InventedID bool `json:"invented_id,omitempty"`
	// Deletes lists the settings that would delete records, such as "retention.ms=3600000".
	Deletes string `json:"deletes,omitempty"`
	// Confirmed means that the operator has confirmed the topic at least once. That accepts the settings in Deletes for good, and lets
	// a partition whose log is missing begin empty.
	Confirmed bool `json:"confirmed,omitempty"`

	// A confirmation also clears Relay and QueuesWait. A broker that starts later can set them again, if it finds more in its logs.
	// The topic then needs another confirmation, although Confirmed stays true.

	// Relay is set for a relay topic until the operator confirms it.
	Relay RelayOrigin `json:"relay,omitempty"`
	// Queues has the share groups that read the topic as its keys. The value is true if the backup has the settings of that group.
	Queues map[string]bool `json:"queues,omitempty"`
	// QueuesWait means that the operator has not confirmed the topic since the last of its queues was found.
	QueuesWait bool `json:"queues_wait,omitempty"`
}

// RelayOrigin says what a restore knows about the settings of a relay topic.
type RelayOrigin string

// The origins.
const (
	RelayRestored RelayOrigin = "restored" // the settings are from the backup, and may be outdated
	RelayLost     RelayOrigin = "lost"     // the settings are lost; only the logs show that it is a relay topic
)

// These limits keep the znode of a topic small.
const (
	maxQueues         = 200
	maxQueueNameBytes = 250
)

// Describes reports whether t is about the topic with this id, and not about another one of the same name. A topic from before
// Kafka 2.8 has no id, and matches every id.
func (t Topic) Describes(id protocol.TopicID) bool { return t.ID == "" || t.ID == id.String() }

// needsConfirmation reports whether the operator has yet to confirm the settings that apply to the topic's records.
func (t Topic) needsConfirmation() bool {
	mayDelete := t.Deletes != "" && !t.Confirmed
	return mayDelete || t.Relay != "" || t.QueuesWait
}

// confirm ends all waits for a confirmation. It changes no settings.
func (t *Topic) confirm() {
	t.Confirmed = true
	t.Relay = ""
	t.QueuesWait = false
}

// markRelay sets t.Relay if this is a relay topic that the operator must confirm. hasSettings says whether ZooKeeper has relay
// settings for it, and inLogs whether one of its logs shows that it is a relay topic. Lost settings need a confirmation even if
// the topic was confirmed before.
func (t *Topic) markRelay(hasSettings, inLogs bool) {
	switch {
	case t.Relay != "": // the topic waits for a confirmation already
	case hasSettings && !t.Confirmed:
		t.Relay = RelayRestored
	case !hasSettings && inLogs:
		t.Relay = RelayLost
	}
}

// addQueues adds the share groups that t.Queues lacks, until it has maxQueues. If it adds one, the operator must confirm the
// topic again.
func (t *Topic) addQueues(groups []string, hasSettings map[string]bool) {
	queues := map[string]bool{} // replaces t.Queues, which other copies of the Topic share
	maps.Copy(queues, t.Queues)
	for _, group := range groups {
		name := queueName(group)
		if _, isListed := queues[name]; !isListed && len(queues) < maxQueues {
			queues[name] = hasSettings[group]
			t.Queues = queues
			t.QueuesWait = true
		}
	}
}

// queueName returns the key of a group in Topic.Queues: its name, shortened, and with "?" for bytes that JSON cannot store.
func queueName(group string) string {
	return strings.ToValidUTF8(group[:min(len(group), maxQueueNameBytes)], "?")
}
