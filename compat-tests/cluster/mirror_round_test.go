package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The topics of TestMirrorFaults. They go back and forth between its clusters.
const (
	plainTopic         = "plain"
	transactionalTopic = "transactional"
	tableTopic         = "table"   // compacted
	fragileTopic       = "fragile" // it has no load, and diverges
)

var (
	trimmedTopics = []string{plainTopic, transactionalTopic}
	loadedTopics  = []string{plainTopic, transactionalTopic, tableTopic}
	roundTopics   = append(slices.Clip(loadedTopics), fragileTopic)
	roundMirror   = []string{"--topics", ".*", "--groups", "copied-.*"}
)

// These groups have offsets in the plain topic at the source.
const (
	readerGroup = "copied-reader" // it only moves on
	resetGroup  = "copied-reset"  // it jumps in both directions
)

// mirrorRound is the state of TestMirrorFaults. A round lasts while one cluster follows the other.
type mirrorRound struct {
	*mirror
	random *rand.Rand
	number int
	ahead  string // a group that commits beyond the end of the plain topic

	load     *mirrorLoad // at the source
	intruder *mirrorLoad // at the target
	endWatch func()      // see watchStandstills

	audited       map[string][]logView     // the copies at the last audit
	diverged      *logView                 // the fragile topic's copy while it is diverged
	forks         forks                    // of the partitions whose logs differ
	untruncatable map[string]bool          // the topics that --discard must refuse
	trimmed       map[string]int64         // the highest start offsets at a source, by partition
	committed     [faultPartitions]int64   // the highest offsets of the reader at the source
	commits       map[string][]kadm.Offset // all offsets that the source has had since the last drill began, by group
}

// beyondEnd is an offset that no partition reaches.
const beyondEnd = 1 << 40

// startMirrorRound creates the topics and the first mirror.
func startMirrorRound(m *mirror, random *rand.Rand) *mirrorRound {
	r := &mirrorRound{mirror: m, random: random, trimmed: map[string]int64{}, commits: map[string][]kadm.Offset{}}
	s := r.source
	s.topic, r.target.topic = plainTopic, plainTopic
	s.createTopic(plainTopic, faultPartitions)
	s.createTopic(transactionalTopic, faultPartitions)
	s.createTopic(tableTopic, faultPartitions, compactedSettings...)
	s.createTopic(fragileTopic, 1)
	for range 6 {
		s.write(newRecords(transactionalTopic, faultPartitions, firstBatch)) // see checkWritable
	}
	s.write(newRecords(fragileTopic, 1, firstBatch))
	r.startClients()
	r.create()
	r.awaitEqual(fragileTopic)
	return r
}

func (r *mirrorRound) create() {
	r.interrupt(200*time.Millisecond, "create", roundMirror...)
	r.run("create", roundMirror...)
}

// startClients begins a round. Its transactions use both versions of the protocol.
func (r *mirrorRound) startClients() {
	r.number++
	r.log("round %d begins", r.number)
	r.releaseCleaner()
	r.diverged, r.forks, r.untruncatable = nil, forks{}, map[string]bool{}
	r.ahead, r.audited = fmt.Sprint("copied-ahead-", r.number), map[string][]logView{}
	for p := range int32(faultPartitions) {
		r.source.commit(r.ahead, kadm.Offset{Topic: plainTopic, Partition: p, At: beyondEnd, LeaderEpoch: -1})
	}
	r.load = startMirrorLoad(r.source, plainTopic, tableTopic)
	r.load.addTransactions("first", kversion.Stable(), transactionalTopic, tableTopic)
	r.load.addTransactions("second", kversion.V3_9_0(), transactionalTopic)
	r.startIntruder()
	r.endWatch = r.watchStandstills()
	r.load.awaitProgress()
}

func (r *mirrorRound) startIntruder() {
	r.intruder = startMirrorLoad(r.target)
	r.intruder.addIntruder(loadedTopics...)
}

func (r *mirrorRound) log(format string, args ...any) {
	r.t.Helper()
	r.t.Log(time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// launchAndSleep lets a command run for a random time. With --fence, --discard or a drill, that begins when a topic has its
// new state, because the steps before change nothing, and their time depends on the machine.
func (r *mirrorRound) launchAndSleep(limit time.Duration, verb string, flags ...string) *harness.Process {
	p := r.launch(verb, flags...)
	awaitState := func(s *site, states ...string) {
		hasState := func(topic string) bool { return slices.Contains(states, s.settings(topic)["gracchus.mirror.state"]) }
		upTo(mirrorPatience).Until(r.t, "a topic is "+states[0], func() bool {
			return p.Ended() || slices.ContainsFunc(roundTopics, hasState)
		})
	}
	switch {
	case slices.Contains(flags, "--fence"):
		awaitState(r.source, "fenced")
	case slices.Contains(flags, "--discard"):
		awaitState(r.target, "discarding")
	case verb == "drill begin":
		awaitState(r.target, "drill-starting", "drill")
	case verb == "drill end":
		awaitState(r.target, "drill-ending", "following")
	}
	r.sleepUpTo(limit)
	return p
}

// interrupt kills a command after a random time.
func (r *mirrorRound) interrupt(limit time.Duration, verb string, flags ...string) {
	p := r.launchAndSleep(limit, verb, flags...)
	p.Kill()
	r.log("mirror %s was killed before its end: %v", verb, p.WasKilled())
}

// audit checks what must hold at any time while the topics follow.
func (r *mirrorRound) audit() {
	t := r.t
	if n := r.intruder.count(); n > 0 {
		t.Fatalf("topics that follow have taken %d records of a producer", n)
	}
	reader, ahead := r.target.offsets(readerGroup), r.target.offsets(r.ahead)
	for _, topic := range loadedTopics {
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
		require(t, readerGroup, checkGroupOffset(r.audited[plainTopic][o.Partition], o.At, r.committed[o.Partition]))
	}
	for _, o := range ahead {
		require(t, r.ahead, checkGroupOffset(r.audited[plainTopic][o.Partition], o.At, beyondEnd))
	}
}

// advance lets the reader commit the source's ends, and trims a partition there. The new start may pass the copy's end.
func (r *mirrorRound) advance() {
	var offsets []kadm.Offset
	for p := range int32(faultPartitions) {
		r.committed[p] = listOffset(r.t, r.source.client, plainTopic, p, latestOffset).offset
		offsets = append(offsets, kadm.Offset{Topic: plainTopic, Partition: p, At: r.committed[p], LeaderEpoch: -1})
	}
	r.commit(readerGroup, offsets...)
	p := r.random.Int32N(faultPartitions / 2)
	name := partitionName(plainTopic, p)
	r.trimmed[name] = max(r.trimmed[name], r.committed[p]-r.random.Int64N(min(50, r.committed[p]/2+1)))
	r.source.trim(plainTopic, p, r.trimmed[name])
}

// trimOld keeps the audits short. The last partition of each topic keeps the records of all rounds.
func (r *mirrorRound) trimOld() {
	for _, topic := range trimmedTopics {
		for p := range int32(faultPartitions - 1) {
			name := partitionName(topic, p)
			r.trimmed[name] = max(r.trimmed[name], listOffset(r.t, r.source.client, topic, p, latestOffset).offset-500)
		}
	}
	r.repeatTrims()
}

// repeatTrims is needed because a killed broker may forget a trim.
func (r *mirrorRound) repeatTrims() {
	var starts []kadm.Offset
	for _, topic := range trimmedTopics {
		for p := range int32(faultPartitions) {
			starts = append(starts, kadm.Offset{Topic: topic, Partition: p, At: r.trimmed[partitionName(topic, p)]})
		}
	}
	slowPoller.UntilNil(r.t, "the source is trimmed", func() error { return r.source.deleteRecords(starts...) })
}

// disturb runs a command twice. The first one is killed. The second one meets a fault of the target, and in half of
// the cases one of the source, if that runs.
func (r *mirrorRound) disturb(usual time.Duration, verb string, flags ...string) {
	r.interrupt(usual, verb, flags...)
	second := r.launchAndSleep(usual, verb, flags...)
	r.log("mirror %s meets a fault: %v", verb, !second.Ended())
	sites := []*site{r.target}
	heals := []func(){r.breakSite("target", r.target)}
	if r.random.IntN(2) == 0 && !r.source.cluster.Member(1).Ended() {
		sites, heals = append(sites, r.source), append(heals, r.breakSite("source", r.source))
	}
	r.sleepUpTo(harness.SessionTimeout)
	for _, heal := range heals {
		heal()
	}
	second.Kill()
	for _, s := range sites {
		s.awaitRecovery()
	}
}
