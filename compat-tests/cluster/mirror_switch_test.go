package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file has the ends of the rounds of TestMirrorFaults: each kind of switch, and the way back after it.

const usualPromote = 2 * time.Second

// switchOver runs a command three times. Only the last one is undisturbed.
func (r *mirrorRound) switchOver(usual time.Duration, verb string, flags ...string) {
	r.intruder.rate.atFullSpeed(func() {
		r.disturb(usual, verb, flags...)
		r.run(verb, flags...)
	})
}

func (r *mirrorRound) promote()       { r.promoteBehind(false) }
func (r *mirrorRound) promoteFenced() { r.promoteBehind(true) }

// promoteBehind begins while the copy is behind, and a slow link keeps it behind. A diverged topic can only fail over.
// With a fence, the source's producers keep running.
func (r *mirrorRound) promoteBehind(fenced bool) {
	r.log("the target is promoted; with a fence: %v", fenced)
	flags := []string{"--still", "1s"}
	if fenced {
		flags = append(flags, "--fence", r.source.adminFile())
	}
	var selection []string
	if r.diverged != nil {
		r.refused(fragileTopic, "promote", append(flags, "--wait", "2s")...)
		selection = selecting(loadedTopics...)
	}
	source := r.source
	source.onLinks(func(l *harness.Link) { l.Cut(); l.Delay(30 * time.Millisecond) })
	r.load.awaitProgress()
	if !fenced {
		r.load.end()
	}
	r.audit()
	r.advance()
	r.repeatTrims()
	time.AfterFunc(time.Duration(r.random.Int64N(int64(time.Second))), func() { source.onLinks((*harness.Link).Heal) })
	flags = append(flags, selection...)
	if fenced {
		r.commitBehindFence(flags)
	}
	r.reset()
	r.switchOver(usualPromote, "promote", flags...)
	source.onLinks(func(l *harness.Link) { l.Delay(0) })
	require(r.t, "after the switch", r.compareGroups(readerGroup, resetGroup))
	r.intruder.awaitProgress()
	acknowledged := r.load.end()
	copies := r.target.readAll(loadedTopics...)
	for i, v := range source.readAll(loadedTopics...) {
		require(r.t, v, errors.Join(checkAcknowledged(copies[i], acknowledged), checkPromoted(v.from(r.trimmed[v.String()]), copies[i])))
	}
	if r.diverged != nil {
		r.run("failover")
	}
	r.goBack(func() {
		r.disturb(usualFollow, "follow", selection...)
		r.run("follow", selection...)
		if r.diverged != nil && !r.untruncatable[fragileTopic] {
			r.followDiscarding(r.forks, r.interrupt, fragileTopic)
		}
	})
}

// commitBehindFence lets a command set its fence, and kills it. It must have waited for an open transaction.
func (r *mirrorRound) commitBehindFence(flags []string) {
	records := newRecords(transactionalTopic, faultPartitions, 1)
	endOpen := r.source.begin(records)
	r.load.rate.atFullSpeed(func() { r.interrupt(usualPromote, "promote", flags...) })
	endOpen(kgo.TryCommit)
	r.load.note(records...)
}

func (r *mirrorRound) failOverCutOff() {
	r.holdCleaner()
	r.failOver("is cut off", func() { r.source.onLinks((*harness.Link).Cut) })
	r.goBackDiscarding()
}

func (r *mirrorRound) failOverDead() {
	r.holdCleaner()
	r.failOver("is dead", r.source.killAll)
	r.goBackDiscarding()
}

// failOverLive lets the source's cleaner pass the fork.
func (r *mirrorRound) failOverLive() {
	r.failOver("goes on", func() {})
	r.source.awaitCompaction(tableTopic)
	r.untruncatable[tableTopic] = true
	r.goBackDiscarding()
}

// holdCleaner keeps the coming fork in the source's active segments, where no cleaner can pass it.
func (r *mirrorRound) holdCleaner() { r.rollTable("3600000", "1000000000") }

func (r *mirrorRound) releaseCleaner() { r.rollTable("5000", "100000") }

func (r *mirrorRound) rollTable(ms, bytes string) {
	r.source.set(tableTopic, "segment.ms", ms)
	r.source.set(tableTopic, "segment.bytes", bytes)
}

// failOver switches under load, with an open transaction. The source then comes back, and writes on.
func (r *mirrorRound) failOver(how string, loseSource func()) {
	r.log("the target takes over, and the source %s", how)
	r.source.write(newRecords(plainTopic, faultPartitions, 1)) // so that the logs have a batch in common after each trim
	endOpen := r.source.begin(newRecords(transactionalTopic, faultPartitions, 1))
	r.awaitCopying(loadedTopics...)
	r.audit()
	r.awaitGroups(resetGroup)
	offsets := r.source.offsets(resetGroup)
	loseSource()
	r.switchOver(300*time.Millisecond, "failover")
	require(r.t, "after the switch", r.target.compareOffsets(resetGroup, offsets...))
	for _, v := range r.target.readAll(loadedTopics...) {
		require(r.t, v, checkNoneOpen(v))
	}
	r.source.startAll()
	r.source.onLinks((*harness.Link).Heal)
	r.source.awaitRecovery()
	endOpen(kgo.TryAbort)
	r.load.awaitProgress()
	r.load.end()
	r.repeatTrims()
	r.source.awaitTransactions()
	copies := r.target.readAll(loadedTopics...)
	for i, source := range r.source.readAll(loadedTopics...) {
		copied, _ := splitAtFork(source, copies[i])
		require(r.t, source, errors.Join(checkNoneOpen(source), checkFailedOver(source, r.audited[source.topic][source.partition], copies[i])))
		r.forks[source.String()] = copied.end
	}
}

// goBackDiscarding leaves a transaction of the old source open until its records are discarded. It must then end without a marker.
func (r *mirrorRound) goBackDiscarding() {
	endOpen := r.source.begin(newRecords(transactionalTopic, faultPartitions, 1))
	r.goBack(func() {
		r.followDiscarding(r.forks, r.disturb, slices.DeleteFunc(slices.Clone(roundTopics), func(topic string) bool { return r.untruncatable[topic] })...)
		endOpen(kgo.TryCommit)
		r.target.awaitTransactions()
	})
}

// goBack lets the old source follow while the intruder writes to the new one, and begins the next round.
// In half of the cases, the first mirror stays.
func (r *mirrorRound) goBack(follow func()) {
	old := r.mirror
	r.endWatch()
	if r.random.IntN(2) == 0 {
		r.deleteMirror()
	}
	if r.diverged != nil {
		require(r.t, r.diverged, checkCaughtUp(*r.diverged, r.target.read(fragileTopic)[0]))
	}
	r.log("the old source follows")
	r.mirror = old.reversed()
	r.reset()
	r.create()
	follow()
	for topic := range r.untruncatable {
		r.copyAgain(topic)
	}
	r.intruder.awaitProgress()
	acknowledged := r.intruder.end()
	r.repeatTrims()
	r.awaitEqual(roundTopics...) // before new records replace the keys of the compacted topic
	r.awaitGroups(resetGroup)
	for _, topic := range []string{transactionalTopic, plainTopic, tableTopic, fragileTopic} {
		old.checkWritable(topic, acknowledged...)
	}
	r.log("the round ends with %d records of the source, and %d of the target", r.load.count(), len(acknowledged))
	r.trimOld()
	r.startClients()
}

func (r *mirrorRound) deleteMirror() {
	r.interrupt(50*time.Millisecond, "delete")
	const notFound = 3 // the first command was fast enough
	if err := r.launch("delete").Wait("by itself", mirrorPatience); !exitedWith(err, notFound) {
		require(r.t, "mirror delete", err)
	}
}
