package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// mirrorRound is the life of one mirror in TestMirrorFaults.
type mirrorRound struct {
	*mirror
	random *rand.Rand

	plain, transactional, compacted string // the topics under load; the source trims the first one
	fragile                         string // the topic that diverges
	reader, ahead                   string // groups on the first topic; the second one commits beyond the end

	load     *mirrorLoad // at the source
	intruder *mirrorLoad // at the target

	audited   map[string][]logView   // the copies at the last audit
	diverged  logView                // the fragile topic's copy when the source lost its tail
	trimmed   map[string]int64       // the highest start offsets at the source, by partition
	committed [faultPartitions]int64 // the highest offsets of the reader at the source
}

// beyondEnd is an offset that no partition reaches.
const beyondEnd = 1 << 40

func startMirrorRound(m *mirror, random *rand.Rand, number int) *mirrorRound {
	prefix := fmt.Sprintf("round%d-", number)
	r := &mirrorRound{
		mirror: m, random: random, audited: map[string][]logView{}, trimmed: map[string]int64{},
		plain: prefix + "plain", transactional: prefix + "transactional", compacted: prefix + "compacted", fragile: prefix + "fragile",
		reader: prefix + "reader", ahead: prefix + "ahead",
	}
	r.log("round %d begins", number)
	s := r.source
	s.topic, r.target.topic = r.plain, r.plain
	s.createTopic(r.plain, faultPartitions)
	s.createTopic(r.transactional, faultPartitions)
	s.createTopic(r.compacted, faultPartitions, append(slices.Clip(compactedSettings), "segment.ms=5000")...)
	s.createTopic(r.fragile, 1)
	for range 6 {
		s.write(newRecords(r.transactional, faultPartitions, firstBatch)) // see checkWritable
	}
	s.write(newRecords(r.fragile, 1, firstBatch))
	for p := range int32(faultPartitions) {
		s.commit(r.ahead, kadm.Offset{Topic: r.plain, Partition: p, At: beyondEnd, LeaderEpoch: -1})
	}
	r.load = startMirrorLoad(s, r.plain, r.compacted)
	r.load.addTransactions(prefix+"first", r.transactional, r.compacted)
	r.load.addTransactions(prefix+"second", r.transactional)
	r.intruder = startMirrorLoad(r.target)
	r.intruder.addIntruder(r.busy()...)

	r.interrupt(200*time.Millisecond, "create", "--topics", prefix+".*")
	r.run("create", "--topics", prefix+".*")
	r.awaitEqual(r.fragile)
	r.load.awaitProgress()
	r.awaitCopying()
	r.audit()
	return r
}

func (r *mirrorRound) busy() []string { return []string{r.plain, r.transactional, r.compacted} }

func (r *mirrorRound) log(format string, args ...any) {
	r.t.Helper()
	r.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// interrupt kills a command after a random time.
func (r *mirrorRound) interrupt(limit time.Duration, verb string, flags ...string) {
	p := r.launch(verb, flags...)
	r.sleepUpTo(limit)
	p.Kill()
	r.log("mirror %s was killed before its end: %v", verb, p.WasKilled())
}

// awaitCopying waits until the target has all that the source has now.
func (r *mirrorRound) awaitCopying() {
	r.t.Helper()
	defer r.describeAfterFailure()
	for _, topic := range r.busy() {
		for p := range int32(faultPartitions) {
			want := listOffset(r.t, r.source.client, topic, p, latestOffset).offset
			settle(r.t, partitionName(topic, p)+" follows", func() error {
				if got := listOffset(r.t, r.target.client, topic, p, latestOffset).offset; got < want {
					return fmt.Errorf("it ends at %d, want %d", got, want)
				}
				return nil
			})
		}
	}
}

// audit checks what must hold at any time while the topics follow.
func (r *mirrorRound) audit() {
	t := r.t
	if n := r.intruder.count(); n > 0 {
		t.Fatalf("topics that follow have taken %d records of a producer", n)
	}
	reader, ahead := r.target.offsets(r.reader), r.target.offsets(r.ahead)
	for _, topic := range r.busy() {
		copies, sources := r.target.read(topic), r.source.read(topic)
		for p, v := range copies {
			require(t, v, errors.Join(checkBytes(sources[p], v), checkEpoch(v)))
		}
		for p, before := range r.audited[topic] {
			require(t, before, checkKept(before, copies[p], r.trimmed[before.String()]))
		}
		r.checkReplicas(r.source, copies)
		r.audited[topic] = copies
	}
	for _, o := range reader {
		require(t, r.reader, checkGroupOffset(r.audited[r.plain][o.Partition], o.At, r.committed[o.Partition]))
	}
	for _, o := range ahead {
		require(t, r.ahead, checkGroupOffset(r.audited[r.plain][o.Partition], o.At, beyondEnd))
	}
	r.advance()
}

// advance lets the reader commit the source's ends, and trims a partition there. The new start may pass the copy's end.
func (r *mirrorRound) advance() {
	var offsets []kadm.Offset
	for p := range int32(faultPartitions) {
		r.committed[p] = listOffset(r.t, r.source.client, r.plain, p, latestOffset).offset
		offsets = append(offsets, kadm.Offset{Topic: r.plain, Partition: p, At: r.committed[p], LeaderEpoch: -1})
	}
	r.source.commit(r.reader, offsets...)
	p := r.random.Int32N(faultPartitions / 2)
	name := partitionName(r.plain, p)
	r.trimmed[name] = max(r.trimmed[name], r.committed[p]-r.random.Int64N(min(50, r.committed[p]/2+1)))
	r.source.trim(r.plain, p, r.trimmed[name])
}

// endLoad ends the source's producers, and returns their records. It repeats the trims, because a killed broker may forget one.
func (r *mirrorRound) endLoad() []*kgo.Record {
	for p := range int32(faultPartitions) {
		r.source.trim(r.plain, p, r.trimmed[partitionName(r.plain, p)])
	}
	return r.load.end()
}

// switchOver runs a command three times. The first one is killed, and the second one meets a fault of the target.
func (r *mirrorRound) switchOver(usual time.Duration, verb string, flags ...string) {
	r.intruder.rate.atFullSpeed(func() {
		r.interrupt(usual, verb, flags...)
		second := r.launch(verb, flags...)
		r.sleepUpTo(usual)
		heal := r.breakSite("target", r.target)
		r.sleepUpTo(harness.SessionTimeout)
		heal()
		second.Kill()
		r.target.awaitRecovery()
		r.run(verb, flags...)
	})
}

// promote begins while the copy is behind. The diverged topic can only fail over.
func (r *mirrorRound) promote() {
	r.log("the target is promoted")
	r.refused(r.fragile, "promote", "--still", "1s", "--wait", "2s")
	r.source.onLinks((*harness.Link).Cut)
	r.load.awaitProgress()
	acknowledged := r.endLoad()
	r.audit()
	time.AfterFunc(time.Duration(r.random.Int64N(int64(2*time.Second))), func() { r.source.onLinks((*harness.Link).Heal) })
	r.switchOver(3*time.Second, "promote", "--topics", strings.Join(r.busy(), "|"), "--still", "1s")
	require(r.t, "after the switch", r.target.compareOffsets(r.reader, r.source.offsets(r.reader)...))
	r.checkPromoted(r.busy()...)
	for _, topic := range r.busy() {
		for _, v := range r.target.read(topic) {
			require(r.t, v, checkAcknowledged(v, acknowledged))
		}
	}
	r.run("failover")
}

func (r *mirrorRound) failOverCutOff() {
	r.failOver("is cut off", func() { r.source.onLinks((*harness.Link).Cut) })
}
func (r *mirrorRound) failOverDead() { r.failOver("is dead", r.source.killAll) }
func (r *mirrorRound) failOverLive() { r.failOver("goes on", func() {}) }

// failOver switches under load, with an open transaction. The source then comes back, and writes on.
func (r *mirrorRound) failOver(how string, loseSource func()) {
	r.log("the target takes over, and the source %s", how)
	endOpen := r.source.begin(newRecords(r.transactional, faultPartitions, 1))
	r.awaitCopying()
	r.audit()
	loseSource()
	r.switchOver(300*time.Millisecond, "failover")
	for _, topic := range r.busy() {
		for _, v := range r.target.read(topic) {
			require(r.t, v, checkNoneOpen(v))
		}
	}
	r.source.startAll()
	r.source.onLinks((*harness.Link).Heal)
	r.source.awaitRecovery()
	endOpen(kgo.TryAbort)
	r.load.awaitProgress()
	r.endLoad()
	for _, topic := range r.busy() {
		settle(r.t, "the source's transactions have ended", func() (err error) {
			for _, v := range r.source.read(topic) {
				err = errors.Join(err, checkNoneOpen(v))
			}
			return err
		})
		copies := r.target.read(topic)
		for p, source := range r.source.read(topic) {
			require(r.t, source, checkFailedOver(source, r.audited[topic][p], copies[p]))
		}
	}
}

// finish deletes the mirror, checks that its topics are ordinary ones, and deletes them on both sides.
func (r *mirrorRound) finish() {
	r.intruder.awaitProgress()
	acknowledged := r.intruder.end()
	r.interrupt(50*time.Millisecond, "delete")
	const notFound = 3 // the first command was fast enough
	if err := r.launch("delete").Wait("by itself", mirrorPatience); !exitedWith(err, notFound) {
		require(r.t, "mirror delete", err)
	}
	require(r.t, r.diverged, checkCaughtUp(r.diverged, r.target.read(r.fragile)[0]))
	for _, topic := range []string{r.transactional, r.plain, r.compacted, r.fragile} {
		r.checkWritable(topic, acknowledged...)
		deleteTopic(r.t, r.source.client, topic)
		deleteTopic(r.t, r.target.client, topic)
	}
	r.log("the round ends with %d records of the source, and %d of the target", r.load.count(), len(acknowledged))
}
