package blackout

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// example is a small run that keeps all rules. A power failure has taken offset 1 of the plain topic.
type example struct {
	*history
	*endState
}

func newExample() example {
	x := example{newHistory(powerFailure), newEndState()}
	x.hasDurableCoordinators = true
	x.write(plainTopic, 0, "kept")
	x.addCommitted(entry{at(plainTopic, 1), content{value: "lost"}})
	x.write(syncedTopic, 0, "synced")
	x.write(relayTopic, 0, "original")
	x.write(targetTopic, 0, "original")
	x.add(entry{at(jobsTopic, 0), content{key: poisonKey, value: "job"}})
	x.write(deadLetterTopic, 0, "job")
	x.addCommitted(entry{at(compactedTopic, 0), content{value: "compacted away"}})
	x.write(compactedTopic, 1, "latest")
	x.commit("unsynced", idempotentTopic)
	x.commit("durable", otherSyncedTopic)
	x.setTransaction(transaction{id: "id", name: "aborted", topics: []string{plainTopic}})

	x.beginEra()
	x.gaps = []span{{partitionOf(plainTopic), 1, 100}}
	x.losses = slices.Clone(x.gaps)
	x.certain = []span{{partitionOf(plainTopic), 1, 2}}
	x.addAcknowledged(x.write(plainTopic, 100, "new"), x.era)
	return x
}

// add stores a record, and lets its readers get it.
func (x example) add(e entry) entry {
	x.addCommitted(e)
	x.logs = append(x.logs, e)
	if e.Topic == jobsTopic {
		x.addSeen(queueName, e)
	}
	if slices.Contains(readTopics, e.Topic) {
		x.visible = append(x.visible, e)
		x.addSeen("group", e)
		x.addSeen("database", e)
	}
	return e
}

func (x example) write(topic string, offset int64, value string) entry {
	return x.add(entry{at(topic, offset), content{value: value}})
}

func (x example) commit(name, topic string) {
	topics := []string{topic}
	x.setTransaction(transaction{id: "id", name: name, topics: topics, synced: areSynced(topics), outcome: committed})
	x.add(entry{at(topic, 0), content{key: "0", value: name, transactional: true}})
	x.add(entry{at(topic, 1), content{key: "1", value: name, transactional: true}})
	x.groupOffsets[name] = 0
}

// hide makes the records of a topic invisible from an offset on.
func (x example) hide(topic string, from int64) {
	x.visible = slices.DeleteFunc(x.visible, func(e entry) bool { return e.Topic == topic && e.offset >= from })
}

// lose removes the records of a topic from an offset on, and reports that.
func (x example) lose(topic string, from int64) {
	x.hide(topic, from)
	x.logs = slices.DeleteFunc(x.logs, func(e entry) bool { return e.Topic == topic && e.offset >= from })
	x.losses = append(x.losses, span{partitionOf(topic), from, 1000})
}

func (x example) refuse(names ...string) {
	for _, name := range names {
		x.setTransaction(transaction{id: "id", name: name, era: x.era, failure: kerr.ProducerFenced})
	}
}

// none is the rule that a correct run breaks.
const none rule = ""

// ruleCase changes an example, so that it breaks exactly one rule.
type ruleCase struct {
	name   string
	change func(x example)
	want   rule
}

func runRuleCases(t *testing.T, newExample func() example, cases []ruleCase) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			x := newExample()
			c.change(x)
			got := check(x.history, x.endState)
			isWanted := len(got) == 1 && got[0].rule == c.want || len(got) == 0 && c.want == none
			if !isWanted {
				t.Errorf("got %q, want the rule %q", got, c.want)
			}
		})
	}
}

func TestEachRuleCanFail(t *testing.T) {
	abortedRecord := entry{at(plainTopic, 101), content{value: "aborted", transactional: true}}
	vanished := entry{at(compactedTopic, 2), content{key: "k", value: "v"}}
	runRuleCases(t, newExample, []ruleCase{
		{"no change", func(example) {}, none},
		{"a new record has a lost offset", func(x example) { x.write(plainTopic, 1, "other") }, offsetUsedTwice},
		{"two lost records had one offset", func(x example) { x.addCommitted(entry{at(plainTopic, 1), content{value: "b"}}) }, offsetUsedTwice},
		{"a new record is lost", func(x example) { x.lose(plainTopic, 100) }, recordSkipped},
		{"a new record is not served", func(x example) { x.hide(plainTopic, 100) }, recordSkipped},
		{"the group skips", func(x example) { delete(x.seen["group"], sighting{plainTopic, "new"}) }, recordSkipped},
		{"the database skips", func(x example) { delete(x.seen["database"], sighting{plainTopic, "new"}) }, recordSkipped},
		{"the queue skips", func(x example) { clear(x.seen[queueName]) }, recordSkipped},
		{"a retry is stored", func(x example) { x.write(plainTopic, 101, "new") }, recordTwice},
		{"an aborted record is visible", func(x example) { x.add(abortedRecord) }, abortedSeen},
		{"an aborted record was visible", func(x example) { x.add(abortedRecord); x.hide(plainTopic, 101) }, abortedSeen},
		{"an aborted offset is visible", func(x example) { x.groupOffsets["aborted"] = 0 }, abortedSeen},
		{"a transaction is open", func(x example) { x.unfinished = []string{"topic plain"} }, transactionHangs},
		{"the second start works", func(x example) { x.refuse("a", "b") }, none},
		{"the second start fails", func(x example) { x.refuse("a", "b", "c") }, staysFenced},
		{"no report", func(x example) { x.losses = nil }, lossNotReported},
		{"a report of other offsets", func(x example) { x.losses[0].from = 2 }, lossNotReported},
		{"a key has vanished", func(x example) { x.addCommitted(vanished) }, lossNotReported},
		{"a false alarm", func(x example) { x.certain[0] = span{partitionOf(plainTopic), 2, 50} }, falseReport},
		{"a transaction lacks a record", func(x example) { x.lose(idempotentTopic, 1) }, partNotReported},
		{"a transaction lacks its offset", func(x example) { delete(x.groupOffsets, "unsynced") }, partNotReported},
		{"that is reported", func(x example) { delete(x.groupOffsets, "unsynced"); x.reportedIDs = map[string]bool{"id": true} }, none},
		{"a synced transaction lacks its offset", func(x example) { delete(x.groupOffsets, "durable") }, transactionNotWhole},
		{"a synced commit is undone", func(x example) { delete(x.groupOffsets, "durable"); x.hide(otherSyncedTopic, 0) }, transactionNotWhole},
		{"a forwarded record is missing", func(x example) { x.lose(targetTopic, 0) }, forwardedOnce},
		{"its original too", func(x example) { x.lose(targetTopic, 0); x.lose(relayTopic, 0) }, none},
		{"a duplicate", func(x example) { x.write(targetTopic, 1, "original") }, forwardedOnce},
		{"a forwarded record has failed", func(x example) { x.write(idleTopic, 0, "original") }, forwardedOnce},
		{"a dead letter is lost", func(x example) { x.lose(deadLetterTopic, 0) }, deadLetterMissing},
		{"a synced topic has a gap", func(x example) { x.gaps = append(x.gaps, span{partitionOf(syncedTopic), 1, 9}) }, needlessGap},
		{"a synced topic loses a record", func(x example) { x.lose(syncedTopic, 0) }, needlessGap},
		{"kill -9 makes a gap", func(x example) { x.fault = killAll }, needlessGap},
		{"a replica differs", func(x example) { x.differing = []string{"plain-0"} }, replicasDiffer},
	})
}

// newDamageExample returns a small run with a damaged disk that keeps all rules.
func newDamageExample() example {
	x := example{newHistory(damagedDisk), newEndState()}
	x.add(entry{at(plainTopic, 0), content{key: "key", value: "early", timestamp: 10}})
	x.add(entry{at(plainTopic, 1), content{key: "key", value: "late", timestamp: 20}})
	x.lookups = []lookup{{timestamp: 11, found: at(plainTopic, 1)}}
	x.addEpoch(at(plainTopic, 0), 3)
	x.batchEpochs[at(plainTopic, 0)] = 3
	x.write(tieredTopic, 0, "remote")
	x.addCommitted(deletedRecord)
	x.addCommitted(entry{at(compactedTopic, 1), content{key: deletedRecord.key}})
	x.commit("whole", idempotentTopic)
	x.addOffset("once", 7)
	x.groupOffsets["once"] = 7
	x.beginEra()
	return x
}

var deletedRecord = entry{at(compactedTopic, 0), content{key: "gone", value: "deleted"}}

// abortAtGap takes the offset from a transaction, and reports that.
func (x example) abortAtGap(name string, version2 bool) {
	t := x.transactions[name]
	t.version2 = version2
	x.setTransaction(t)
	delete(x.groupOffsets, name)
	x.gaps = []span{{partitionOf(plainTopic), 2, 100}}
	x.reportedIDs = map[string]bool{t.id: true}
}

func TestEachRuleOfDamageCanFail(t *testing.T) {
	runRuleCases(t, newDamageExample, []ruleCase{
		{"no change", func(example) {}, none},
		{"a gap without a loss", func(x example) { x.gaps = []span{{partitionOf(plainTopic), 2, 100}} }, none},
		{"a reported loss", func(x example) { x.lose(tieredTopic, 0) }, recordLost},
		{"a remote record is not served", func(x example) { x.hide(tieredTopic, 0) }, recordSkipped},
		{"a value has changed", func(x example) { x.logs[0].value = "eerly" }, offsetUsedTwice},
		{"a key has changed", func(x example) { x.logs[0].key = "kex" }, offsetUsedTwice},
		{"a timestamp has changed", func(x example) { x.logs[0].timestamp = 8 }, offsetUsedTwice},
		{"a client got another offset", func(x example) { x.addSeen("group", entry{at(plainTopic, 64), x.logs[0].content}) }, recordLost},
		{"a client got another epoch", func(x example) { x.addEpoch(at(plainTopic, 0), 7) }, wrongBytes},
		{"an epoch has changed", func(x example) { x.batchEpochs[at(plainTopic, 0)] = 2 }, wrongBytes},
		{"a client got a wrong checksum", func(x example) { x.addMalformed("checksum") }, wrongBytes},
		{"a deleted key is back", func(x example) { x.add(deletedRecord) }, recordResurrected},
		{"an offset is lost", func(x example) { delete(x.groupOffsets, "once") }, offsetLost},
		{"an offset has changed", func(x example) { x.groupOffsets["once"] = 6 }, offsetLost},
		{"a transaction lacks its offset", func(x example) { delete(x.groupOffsets, "whole") }, transactionNotWhole},
		{"a gap has aborted a part of it", func(x example) { x.abortAtGap("whole", false) }, none},
		{"the same in version 2", func(x example) { x.abortAtGap("whole", true) }, transactionNotWhole},
		{"the same without a report", func(x example) { x.abortAtGap("whole", false); clear(x.reportedIDs) }, transactionNotWhole},
		{"a search finds another record", func(x example) { x.lookups[0].found.offset = 0 }, wrongLookup},
		{"a seek skips a record", func(x example) { x.seeks = []seek{{from: at(plainTopic, 0), first: 1}} }, recordSkipped},
		{"a replica is out of sync", func(x example) { x.outOfSync = []string{"plain-0"} }, notInSync},
		{"a repair hangs", func(x example) { x.unhealed = []string{"plain-0"} }, notHealed},
		{"an intact broker reports damage", func(x example) { x.falseAlarms = []string{"a file is damaged"} }, falseAlarm},
	})
}
