package review

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Pending returns what waits for the operator, sorted by topic.
func (s *State) Pending() (all []diagnose.PendingTopic) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.Topics)), maps.Keys(s.Reports))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		all = append(all, s.pendingOf(name)...)
	}
	return all
}

func (s *State) pendingOf(topic string) []diagnose.PendingTopic {
	aboutLogs := s.pendingStrayLogs(topic)
	// For missing logs, the operator is asked to let the partitions begin empty. Do not ask that while there are stray logs, which may
	// have the records of those partitions.
	if len(aboutLogs) == 0 {
		aboutLogs = s.pendingMissingLogs(topic)
	}
	return append(aboutLogs, s.pendingSettings(topic)...)
}

// pendingStrayLogs returns a decision for each broker that has stray logs, unless the operator has discarded them.
func (s *State) pendingStrayLogs(topic string) (all []diagnose.PendingTopic) {
	for _, broker := range slices.Sorted(maps.Keys(s.Reports[topic])) {
		r := s.Reports[topic][broker]
		if len(r.Strays) > 0 && !r.Discard {
			all = append(all, diagnose.PendingTopic{
				Topic:  topic,
				Kind:   diagnose.StrayLogs,
				Broker: broker,
				Detail: describeStrays(broker, r.Strays),
			})
		}
	}
	return all
}

// pendingMissingLogs returns one decision about the partitions of which no replica has a log, if there are any.
func (s *State) pendingMissingLogs(topic string) []diagnose.PendingTopic {
	withoutLog := map[int32]bool{}
	for _, r := range s.Reports[topic] {
		for partition := range r.Missing {
			if s.waitsWithoutLog(protocol.TopicPartition{Topic: topic, Partition: partition}) {
				withoutLog[partition] = true
			}
		}
	}
	if len(withoutLog) == 0 {
		return nil
	}
	detail := "no replica has a log of " + partitionList(slices.Collect(maps.Keys(withoutLog)))
	return []diagnose.PendingTopic{{Topic: topic, Kind: diagnose.MissingLogs, Detail: detail}}
}

// pendingSettings returns the settings that the operator must confirm: those of a relay topic, those of the topic's queues, and those
// that would delete records.
func (s *State) pendingSettings(topic string) (all []diagnose.PendingTopic) {
	t := s.Topics[topic]
	add := func(kind diagnose.PendingKind, detail string) {
		all = append(all, diagnose.PendingTopic{Topic: topic, Kind: kind, Detail: detail})
	}
	switch {
	case t.Relay == RelayLost && s.hasSettings.relays[topic]:
		add(diagnose.RecreatedRelay, "it has its relay settings again")
	case t.Relay == RelayLost:
		add(diagnose.LostRelay, "it is a relay topic, and the backup lacks its settings")
	case t.Relay != "":
		add(diagnose.OldRelay, "its routes and other relay settings are from the backup")
	}
	if lost := s.queuesWithoutSettings(topic); len(lost) > 0 {
		add(diagnose.LostQueue, "queues without settings: "+text.List(lost, maxListed))
	}
	if detail := s.describeQueuesWithSettings(t); t.QueuesWait && detail != "" {
		add(diagnose.OldQueues, detail)
	}
	if t.Deletes != "" && !t.Confirmed {
		add(diagnose.OldSettings, t.Deletes)
	}
	return all
}

// describeTopic returns the kinds of decisions that a topic waits for, and its queues whose settings the backup lacks.
func (s *State) describeTopic(topic string) (t diagnose.RestoredTopic) {
	for _, p := range s.pendingOf(topic) {
		t.Pending = append(t.Pending, p.Kind)
	}
	for queue, inBackup := range s.Topics[topic].Queues {
		if !inBackup {
			t.LostQueues = append(t.LostQueues, queue)
		}
	}
	return t
}

// describeQueuesWithSettings names the topic's queues that have settings now, or returns "".
func (s *State) describeQueuesWithSettings(t Topic) string {
	var fromBackup, setSince []string
	for _, name := range slices.Sorted(maps.Keys(t.Queues)) {
		if !s.hasSettings.queues[name] {
			continue
		}
		if inBackup := t.Queues[name]; inBackup {
			fromBackup = append(fromBackup, name)
		} else {
			setSince = append(setSince, name)
		}
	}
	var texts []string
	if len(setSince) > 0 {
		texts = append(texts, "queues with new settings: "+text.List(setSince, maxListed))
	}
	if len(fromBackup) > 0 {
		texts = append(texts, "queues with settings from the backup: "+text.List(fromBackup, maxListed))
	}
	return strings.Join(texts, "; ")
}

// reasonTexts say why a log is a stray one. Each completes the sentence "broker 1 has partition 0, but ...".
var reasonTexts = map[Reason]string{
	UnknownTopic: "the backup lacks the topic",
	OtherID:      "ZooKeeper has another topic of this name",
	Unassigned:   "the backup has no replica there",
	NewerEpoch:   "its leader epochs are above the restored ones",
	Diverged:     "the leader lacks some of its records",
}

func describeStrays(broker int32, strays map[int32]Reason) string {
	byReason := map[Reason][]int32{}
	for partition, reason := range strays {
		byReason[reason] = append(byReason[reason], partition)
	}
	var texts []string
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		texts = append(texts, fmt.Sprintf("broker %d has %s, but %s", broker, partitionList(byReason[reason]), reasonTexts[reason]))
	}
	return strings.Join(texts, "; ")
}

const maxListed = 10

// partitionList returns "partition 3" or "partitions 0,1,2". It sorts the numbers.
func partitionList(numbers []int32) string {
	slices.Sort(numbers)
	list := text.Plural(len(numbers), "partition ", "partitions ") + text.Join(numbers[:min(len(numbers), maxListed)], ",")
	if len(numbers) > maxListed {
		return fmt.Sprintf("%s and %d more", list, len(numbers)-maxListed)
	}
	return list
}
