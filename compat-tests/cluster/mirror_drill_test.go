package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// usualDrillStep is the usual time for which a topic is drill-starting or drill-ending.
const usualDrillStep = 200 * time.Millisecond

// mirrorDrill is a drill in a round of TestMirrorFaults. The source's load goes on.
type mirrorDrill struct {
	*mirrorRound
	disturb disturbance

	newTopic, revokedACL string                      // the source changes these during the drill
	endAtSource          func(kgo.TransactionEndTry) // of a transaction that is open during the whole drill
	endAtTarget          func(kgo.TransactionEndTry) // of one that is open at its end
	before               []logView                   // the copies at the beginning, without the drill's batches
}

// drill lets the applications run on the target, during some faults. Without faults, the commands are only killed.
// Afterwards the target must be as if there had been no drill.
func (r *mirrorRound) drill(faults int) {
	defer r.describeAfterFailure()
	d := &mirrorDrill{mirrorRound: r, disturb: r.interrupt, newTopic: fmt.Sprint("new-", r.number),
		revokedACL: fmt.Sprintf("--allow-principal User:leaver-%d --topic %s --operation Read", r.number, plainTopic)}
	if faults > 0 {
		d.disturb = r.disturb
	}
	d.prepare()
	d.begin()
	d.changeSource()
	d.runApplications(faults)
	d.end(faults > 0 && r.random.IntN(2) == 0)
	d.log("the drill has ended")
	d.checkFollows()
}

func (d *mirrorDrill) prepare() {
	d.source.command("acl add --allow-principal User:stayer --topic " + plainTopic + " --operation Read")
	d.source.command("acl add " + d.revokedACL)
	d.run("create", append(slices.Clip(roundMirror), "--acls")...) // each switch ends the copy of the ACLs
	d.reset()
	d.endAtSource = d.source.begin(newRecords(transactionalTopic, faultPartitions, 1))
	d.awaitCopying(loadedTopics...)
	d.awaitGroups(readerGroup, resetGroup)
	d.commits = map[string][]kadm.Offset{readerGroup: d.source.offsets(readerGroup), resetGroup: d.source.offsets(resetGroup)}
	d.awaitRounds("the ACLs are equal", d.compareACLs)
	d.audit()
}

// begin must abort the copied transactions that are open, and keep all records.
func (d *mirrorDrill) begin() {
	d.log("a drill begins")
	d.intruder.rate.atFullSpeed(func() {
		d.disturb(usualDrillStep, "drill begin")
		d.run("drill begin")
	})
	for _, topic := range loadedTopics {
		drilled := d.target.read(topic)
		for p, source := range d.source.read(topic) {
			v := drilled[p]
			copied, err := splitAtFork(source, v)
			require(d.t, v, errors.Join(err, checkNoneOpen(v), checkBytes(source, copied), checkKept(d.audited[topic][p], copied, d.trimmed[v.String()])))
			d.before = append(d.before, copied)
		}
	}
}

func (d *mirrorDrill) changeSource() {
	d.source.command("acl remove --yes " + d.revokedACL)
	d.source.createTopic(d.newTopic, 1)
	d.source.write(newRecords(d.newTopic, 1, firstBatch))
	d.advance()
}

// runApplications uses the transactional ids and the groups of the source's applications.
func (d *mirrorDrill) runApplications(faults int) {
	s := d.target
	load := startMirrorLoad(s, plainTopic, tableTopic)
	load.addTransactions("first", kversion.Stable(), transactionalTopic, tableTopic)
	load.addTransactions("second", kversion.V3_9_0(), transactionalTopic)
	d.replaceKeys()
	s.readAsGroup(readerGroup, plainTopic, transactionalTopic).Close()
	for left := faults; left > 0; {
		left -= d.causeFaults(left)
		d.healLink()
	}
	member := s.readAsGroup(resetGroup, plainTopic)
	if faults > 0 { // the command waits that long for the members to leave
		d.refused(resetGroup, "drill end", "--timeout", "5s")
	}
	member.Close()
	load.awaitProgress()
	acknowledged := load.end()
	s.begin(newRecords(transactionalTopic, faultPartitions, 1))(kgo.TryAbort)
	s.awaitTransactions()
	for _, v := range s.readAll(loadedTopics...) {
		require(d.t, v, checkAcknowledged(v, acknowledged))
	}
	d.endAtTarget = s.begin(newRecords(transactionalTopic, faultPartitions, 1))
}

// replaceKeys writes a tombstone for each copied key of the compacted topic, and rolls its segments. A cleaner would now remove
// the copied records.
func (d *mirrorDrill) replaceKeys() {
	var tombstones []*kgo.Record
	for _, v := range d.audited[tableTopic] {
		for _, r := range lastOfKeys(v.committed) {
			tombstones = append(tombstones, &kgo.Record{Topic: tableTopic, Partition: v.partition, Key: r.Key})
		}
	}
	small := kgo.ProducerBatchMaxBytes(50_000)          // for segment.bytes
	room := kgo.MaxBufferedRecords(len(tombstones) + 1) // the keys grow with each round
	d.target.write(tombstones, small, room)
	d.target.write(newRecords(tableTopic, 1, 1000), small, kgo.ProducerBatchCompression(kgo.NoCompression()))
}

// readAsGroup returns a member that has read records, and has committed their offsets.
func (s *site) readAsGroup(group string, topics ...string) *kgo.Client {
	s.t.Helper()
	member := s.newClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit(), kgo.FetchMaxWait(100*time.Millisecond))
	unread := slices.Clone(topics)
	slowPoller.UntilNil(s.t, group+" has read each topic", func() error {
		member.PollFetches(within(s.t, time.Second)).EachRecord(func(r *kgo.Record) {
			unread = slices.DeleteFunc(unread, func(topic string) bool { return topic == r.Topic })
		})
		if len(unread) > 0 {
			return fmt.Errorf("it has no record of %v", unread)
		}
		return member.CommitUncommittedOffsets(s.ctx())
	})
	return member
}

// end must remove all that the drill has written, also the intruder's records up to the last moment.
// Without the source, no later round can hide a group that the command has not restored.
func (d *mirrorDrill) end(withoutSource bool) {
	s := d.target
	switch {
	case !withoutSource:
		d.log("the drill ends")
	case d.random.IntN(2) == 0:
		d.log("the drill ends while the source is cut off")
		d.source.onLinks((*harness.Link).Cut)
	default:
		d.log("the drill ends while the source is dead")
		d.source.killAll()
	}
	drilled := s.readAll(loadedTopics...)
	d.intruder.rate.atFullSpeed(func() {
		d.disturb(usualDrillStep, "drill end")
		d.run("drill end")
	})
	s.checkTruncated(drilled, endsOf(d.before))
	d.endAtTarget(kgo.TryCommit) // it must leave no marker
	s.awaitTransactions()
	d.intruder.end()
	d.startIntruder()
	if withoutSource {
		d.checkAsBefore()
		d.source.startAll()
		d.source.awaitRecovery()
	}
	d.audit()
	d.healLink()
}

// checkAsBefore needs a target that has not reached the source since the end of the drill.
func (d *mirrorDrill) checkAsBefore() {
	for i, v := range d.target.readAll(loadedTopics...) {
		require(d.t, v, checkRestored(d.before[i], v))
		if v.topic == transactionalTopic && checkNoneOpen(v) == nil {
			d.t.Fatalf("%v: the source's transaction is not open again", v)
		}
	}
	for _, group := range []string{readerGroup, resetGroup} {
		require(d.t, group, checkGroupRestored(d.target.offsets(group), d.commits[group], endsOf(d.before)))
	}
}

func (d *mirrorDrill) checkFollows() {
	d.endAtSource(kgo.TryCommit)
	d.awaitRounds(d.newTopic+" and the ACLs have followed", func() error {
		_, err := d.target.metadata(d.newTopic)
		return errors.Join(err, d.compareACLs())
	})
	d.awaitEqual(d.newTopic, fragileTopic)
	d.awaitCopying(loadedTopics...)
	d.awaitGroups(readerGroup, resetGroup)
	d.audit()
	deleteTopic(d.t, d.source.client, d.newTopic)
	deleteTopic(d.t, d.target.client, d.newTopic)
}
