package cluster

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// longFaultLimit is the additional time for a long fault. After the delays of earlier faults, brokers bear five seconds of silence,
// and a broken link twice as long. An ensemble may have to elect a leader.
const longFaultLimit = 30 * time.Second

// longFaults returns the faults that involve a broker and a second party: a link, another broker or a ZooKeeper server.
func longFaults(whom string, find func(*world) *harness.Member) []fault {
	type member = harness.Member
	on := func(what string, failOver bool, do func(w *world, m, other *member)) fault {
		return fault{name: whom + " " + what, failOver: failOver, extra: longFaultLimit, heal: (*world).repairAll, cause: func(w *world) int {
			n := len(w.cluster.Members)
			awaitMembers(w.t, w.cluster, n)
			m := find(w)
			other := w.cluster.Members[(m.ID+w.random.IntN(n-1))%n]
			w.t.Logf("  broker %d; the other one is %d", m.ID, other.ID)
			do(w, m, other)
			return m.ID
		}}
	}
	return []fault{
		on("has a one-way cut to all peers", false, func(w *world, m, _ *member) {
			w.cutOneWay(m, slices.DeleteFunc(slices.Clone(w.cluster.Members), func(o *member) bool { return o == m })...)
		}),
		on("has a one-way cut to one peer", false, func(w *world, m, other *member) { w.cutOneWay(m, other) }),
		on("has a flapping link", false, (*world).flap),
		on("and another one fail at once", false, (*world).failBoth),
		on("dies with a ZooKeeper server", true, (*world).failWithServer),
	}
}

func (w *world) sleepUpTo(d time.Duration) { time.Sleep(time.Duration(w.random.Int64N(int64(d)))) }

// cutOneWay cuts one direction between a broker and others, and waits until a broker has lost a leadership. On an overloaded
// machine, replica.lag.time.max.ms can pass before the votes come. A controller then has its ISRs to itself, and nothing can move.
func (w *world) cutOneWay(m *harness.Member, others ...*harness.Member) {
	what, cut, outgoing := "connections", (*harness.Member).CutConnectionsTo, w.random.IntN(2) == 0
	if w.random.IntN(2) == 0 {
		what, cut = "data", (*harness.Member).CutDataTo
	}
	for _, other := range others {
		from, to := other, m
		if outgoing {
			from, to = m, other
		}
		w.t.Logf("  no %s from %d to %d", what, from.ID, to.ID)
		cut(from, to)
	}
	hasMoved := func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader != p.Replicas[0] }
	canMove := func(p kmsg.MetadataResponseTopicPartition) bool { return int(p.Leader) == m.ID && len(p.ISR) > 1 }
	witnesses := each(w.t, w.cluster)
	upTo(longFaultLimit).Until(w.t, "a leadership has moved", func() bool {
		return slices.ContainsFunc(witnesses, func(witness *kgo.Client) bool {
			found := describe(w.t.Context(), witness, w.topic)
			if found == nil {
				return false
			}
			partitions := found.Topics[0].Partitions
			return slices.ContainsFunc(partitions, hasMoved) || !slices.ContainsFunc(partitions, canMove)
		})
	})
	for _, witness := range witnesses {
		witness.Close()
	}
}

// flap cuts and heals the link to one peer, or to all, for times around the fail-over timeout.
func (w *world) flap(m, other *harness.Member) {
	all := w.random.IntN(2) == 0
	for range 4 {
		m.CutDataTo(other)
		other.CutDataTo(m)
		if all {
			m.CutFromPeers()
		}
		w.sleepUpTo(3 * time.Second)
		m.Heal()
		w.sleepUpTo(time.Second)
	}
}

// failBoth lets the second broker fail before, during or after the eviction of the first one.
func (w *world) failBoth(first, second *harness.Member) {
	for _, m := range []*harness.Member{first, second} {
		kinds := []struct {
			name  string
			cause func()
		}{{"killed", m.Kill}, {"paused", m.Pause}, {"cut from its peers", m.CutFromPeers}, {"cut from ZooKeeper", m.CutFromZooKeeper}}
		kind := kinds[w.random.IntN(len(kinds))]
		w.t.Logf("  broker %d is %s", m.ID, kind.name)
		kind.cause()
		w.sleepUpTo(2 * time.Second)
	}
}

// failWithServer kills or freezes a broker, and the ZooKeeper server that a voter uses.
func (w *world) failWithServer(m, voter *harness.Member) {
	how, fail := "killed", (*harness.Process).Kill
	if w.random.IntN(2) == 0 {
		how, fail = "frozen", (*harness.Process).Pause
	}
	w.t.Logf("  both are %s", how)
	fail(w.serverOf(voter).Process)
	fail(m.Process)
}

func (w *world) serverOf(m *harness.Member) *harness.ZooKeeperServer {
	address := m.ZooKeeperServer()
	return w.zookeeper[slices.IndexFunc(w.zookeeper, func(z *harness.ZooKeeperServer) bool { return z.Addr() == address })]
}

// repairAll ends all cuts and pauses, and starts the processes that have ended.
func (w *world) repairAll(int) {
	for _, z := range w.zookeeper {
		if !z.Ended() {
			z.Resume()
		}
	}
	w.zookeeper.Start()
	for _, m := range w.cluster.Members {
		m.Heal()
		if !m.Ended() {
			m.Resume()
		} else if m.WasKilled() {
			m.Launch()
		} else {
			w.t.Fatalf("broker %d has ended by itself", m.ID)
		}
	}
	for _, m := range w.cluster.Members {
		m.Await()
	}
}
