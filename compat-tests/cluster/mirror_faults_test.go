package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// mirrorRoundFaults is the number of random faults between two switches.
const mirrorRoundFaults = 30

// TestMirrorFaults copies idempotent, transactional and compacted topics between two clusters of three brokers,
// during faults of both and of the link. It checks the invariants of mirror_checks_test.go after the faults.
// Each round ends with a switch and the way back, so the next one copies the same topics in the other direction.
// In each round, the commands are interrupted, the source loses records, and the target has an unclean election and a drill.
// The source resets a group with each fault.
// For every five rounds, a short one follows that has only a switch with a fence.
//
// CLUSTER_FAULTS is the number of random faults (default 3). A tenth of them happen in the drills. CLUSTER_ROUNDS is
// the number of rounds (by default one for 30 faults). CLUSTER_SEED repeats the random choices.
func TestMirrorFaults(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 3)
	rounds := harness.FromEnvironment(t, "CLUSTER_ROUNDS", (faults+mirrorRoundFaults-1)/mirrorRoundFaults)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	o := harness.ClusterOptions{Brokers: 3, Session: harness.SessionTimeout, Properties: []string{
		"replica.lag.time.max.ms=3000", "replica.fetch.backoff.ms=200", "log.segment.bytes=100000",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
		"quota.window.num=2", // so that a quota takes effect within a fault
	}}
	source, target := startSite(t, o), startSite(t, o)
	source.random, target.random = random, random
	// The length is odd, so that each switch happens in both directions.
	switches := []func(*mirrorRound){
		(*mirrorRound).failOverCutOff, (*mirrorRound).promote, (*mirrorRound).failOverDead, (*mirrorRound).promoteFenced, (*mirrorRound).failOverLive,
	}
	r := startMirrorRound(newMirror(source, target), random)
	for n := range rounds {
		r.awaitCopying(loadedTopics...)
		r.audit()
		r.advance()
		done, last := faults*n/rounds, faults*(n+1)/rounds
		inDrill := (last - done) / 10
		r.drill(inDrill)
		done += inDrill
		r.electUncleanly()
		mended := n%3 == 0 // otherwise the topic is diverged at the switch
		r.diverge()
		for done < last {
			r.log("%d of %d faults are done", done, faults)
			done += r.suffer(last - done)
		}
		r.awaitStopped(*r.diverged, "diverged")
		if mended {
			r.mend()
		}
		switches[n%len(switches)](r)
	}
	for range (rounds + 4) / 5 {
		r.promoteFenced()
	}
	r.load.end()
	r.awaitEqual(roundTopics...)
	r.audit()
}

// suffer causes faults while the topics follow, and returns their number.
// The link's fault lasts until after the audit, so that this also sees a copy that is behind.
func (r *mirrorRound) suffer(most int) int {
	faults := r.causeFaults(most)
	r.audit()
	r.advance()
	r.healLink()
	r.awaitCopying(loadedTopics...)
	r.awaitGroups(resetGroup)
	return faults
}

// causeFaults causes up to three faults at once: of the link, of the target and of the source. It returns their number, and
// leaves the link's fault in place. The source resets a group just before the target's fault, or during it.
func (r *mirrorRound) causeFaults(most int) int {
	const link, target, source = 0, 1, 2
	places := r.random.Perm(3)[:min(most, 1+r.random.IntN(5), 3)]
	resetFirst := r.random.IntN(2) == 0
	var heals []func()
	r.load.rate.atFullSpeed(func() {
		if slices.Contains(places, link) {
			r.breakLink()
		}
		if resetFirst {
			r.reset()
		}
		if slices.Contains(places, target) {
			heals = append(heals, r.breakSite("target", r.target))
		}
		if !resetFirst {
			r.reset()
		}
		if slices.Contains(places, source) {
			heals = append(heals, r.breakSite("source", r.source))
		}
	})
	r.sleepUpTo(harness.SessionTimeout + time.Second)
	for _, heal := range heals {
		heal()
	}
	r.source.awaitRecovery()
	r.target.awaitRecovery()
	return len(places)
}

func (r *mirrorRound) sleepUpTo(limit time.Duration) {
	time.Sleep(time.Duration(r.random.Int64N(int64(limit))))
}

func (r *mirrorRound) breakLink() {
	one := r.source.any()
	switch r.random.IntN(5) {
	case 0:
		r.log("the link is cut")
		r.source.onLinks((*harness.Link).Cut)
	case 1:
		r.log("the link to broker %d is cut", one.ID)
		one.Remote.Cut()
	case 2:
		r.log("the link loses its connections")
		r.source.onLinks((*harness.Link).Reset)
	case 3:
		r.log("the link is slow")
		r.source.onLinks(func(l *harness.Link) { l.Delay(200 * time.Millisecond) })
	case 4:
		quota := 1000 << r.random.IntN(5) // the load has about 30,000 bytes per second and broker
		r.log("the source has a quota of %d bytes per second", quota)
		r.source.setQuota(mirrorClientID, float64(quota))
	}
}

func (r *mirrorRound) healLink() {
	r.source.onLinks(func(l *harness.Link) { l.Heal(); l.Delay(0) })
	r.source.setQuota(mirrorClientID, 0)
}

func (r *mirrorRound) breakSite(name string, s *site) (heal func()) {
	outage := fault{name: "all brokers are killed", cause: func(*world) int { s.killAll(); return 0 }, heal: func(*world, int) { s.startAll() }}
	coordinator := func(w *world) *harness.Member { return w.coordinator(groupKey, resetGroup) }
	all := slices.Concat(onBroker("the controller", (*world).controller), onBroker("a leader", (*world).leader),
		onBroker("a group's coordinator", coordinator), []fault{outage, outage, outage})
	all = slices.DeleteFunc(all, func(f fault) bool { return strings.HasSuffix(f.name, "cut from clients") }) // mirrors have their own link
	f := all[r.random.IntN(len(all))]
	r.log("%s: %s", name, f.name)
	victim := f.cause(&s.world)
	return func() { f.heal(&s.world, victim) }
}

// awaitRecovery waits for the replicas. It restarts a broker that has come back twice, because each eviction doubles its wait.
func (s *site) awaitRecovery() {
	s.t.Helper()
	s.awaitInSync()
	for _, m := range s.cluster.Members {
		if strings.Count(m.Output(), "this broker serves clients again") >= 2 {
			m.Terminate(mirrorPatience)
			m.Start()
			s.awaitInSync()
		}
	}
}

// awaitLeader waits until a broker leads the first partition of a topic.
func (s *site) awaitLeader(topic string, m *harness.Member) {
	s.t.Helper()
	slowPoller.UntilNil(s.t, fmt.Sprintf("broker %d leads %s", m.ID, topic), func() error {
		if leader := s.awaitTopic(topic).Partitions[0].Leader; int(leader) != m.ID {
			return fmt.Errorf("the leader is %d", leader)
		}
		return nil
	})
}

// extendFragile writes a batch to the fragile topic, and waits until the target's leader has it.
func (r *mirrorRound) extendFragile() {
	r.source.write(newRecords(fragileTopic, 1, firstBatch))
	slowPoller.UntilNil(r.t, fragileTopic+" has caught up", func() error {
		return checkCaughtUp(r.source.read(fragileTopic)[0], r.target.read(fragileTopic)[0])
	})
}

// electUncleanly gives the target a leader that lacks copied records. It must copy them again.
// The source resets a group while the whole target is down.
func (r *mirrorRound) electUncleanly() {
	s := r.target
	behind := s.any()
	r.log("target: broker %d wins an unclean election", behind.ID)
	s.set(fragileTopic, "unclean.leader.election.enable", "true")
	behind.Terminate(mirrorPatience)
	r.extendFragile()
	s.killAll()
	r.reset()
	behind.Start()
	s.awaitLeader(fragileTopic, behind)
	s.startAll()
	s.set(fragileTopic, "unclean.leader.election.enable", "false")
	s.awaitRecovery()
	r.awaitEqual(fragileTopic)
	r.awaitGroups(resetGroup)
}

// diverge lets the source lose a copied batch without a trace, so that it writes others in its place, as Kafka does. In half of
// the cases, the mirror does not see the shorter log.
func (r *mirrorRound) diverge() {
	s := r.source
	unseen := r.random.IntN(2) == 0
	r.log("source: it loses records; while the link is cut: %v", unseen)
	r.extendFragile()
	r.diverged = &r.target.read(fragileTopic)[0]
	s.killAll()
	if unseen {
		s.onLinks((*harness.Link).Cut)
	}
	for _, m := range s.cluster.Members {
		cutWithoutTrace(r.t, m, fragileTopic)
	}
	s.startAll()
	s.awaitRecovery()
	first := s.write(newRecords(fragileTopic, 1, firstBatch))[0].Offset
	r.forks[r.diverged.String()] = first
	if first >= r.diverged.end {
		r.t.Fatalf("the source has lost nothing: it writes on at %d", first)
	}
	lastEpoch := func(v logView) int32 { return epochOf(v.batches[len(v.batches)-1]) }
	if lastEpoch(s.read(fragileTopic)[0]) == lastEpoch(*r.diverged) { // only the bytes differ
		r.untruncatable[fragileTopic] = true
	}
	s.write(newRecords(fragileTopic, 1, firstBatch)) // this batch would fit behind the copy
	s.onLinks((*harness.Link).Heal)
	r.awaitStopped(*r.diverged, "diverged")
}

// mend discards the records that the source has lost. The other topics go on following under load.
func (r *mirrorRound) mend() {
	r.log("target: it discards what the source has lost")
	r.followDiscarding(r.forks, r.interrupt, fragileTopic)
	r.diverged, r.forks = nil, forks{}
	r.awaitEqual(fragileTopic)
}

// cutWithoutTrace removes the end of partition 0 from a broker that is down. It also sets the checkpoints back, which would
// show the loss, and make Gracchus skip the lost offsets. And it voids the log's entries in the journal.
func cutWithoutTrace(t *testing.T, m *harness.Member, topic string) {
	t.Helper()
	dir := replicaDir(m, topic, 0)
	truncateLog(t, dir, 9, 10)
	for _, file := range glob(t, dir, "gracchus-journal-*") {
		require(t, "remove the log's id in the journal", os.Remove(file))
	}
	entry := regexp.MustCompile(`(?m)^(` + regexp.QuoteMeta(topic) + ` 0) \d+$`)
	for _, name := range []string{"replication-offset-checkpoint", "recovery-point-offset-checkpoint"} {
		file := filepath.Join(filepath.Dir(dir), name)
		content, err := harness.ReadCheckpoint(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		require(t, "read a checkpoint", err)
		require(t, "write a checkpoint", os.WriteFile(file, entry.ReplaceAll(content, []byte("$1 0")), 0o644))
	}
}
