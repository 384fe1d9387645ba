package machine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

const interval = 100 * time.Millisecond

// world has the machines of a cluster. It simulates their clock and their probes. Their writes go to a ZooKeeper in
// memory, so the tests also cover the checks of an eviction.
type world struct {
	t       *testing.T
	server  *zkmetatest.Server
	admin   *zkmeta.Client
	now     Time
	timeout time.Duration
	nodes   []*node              // broker i+1
	links   map[[2]int32]Failure // how the probes from one broker to another fail; 0 is silence
	note    func(format string, args ...any)
}

// node is one process of a broker.
type node struct {
	*Machine
	w            *world
	id           int32
	zk           *zkmeta.Client
	watch        *session.Watch
	outdated     atomic.Bool
	kafka        bool // it has no machine
	dead, paused bool
	zooKeeper    ZooKeeperState
	shown        State
}

func newWorld(t *testing.T, note func(string, ...any)) *world {
	w := &world{t: t, server: zkmetatest.Embedded(t), timeout: time.Second, links: map[[2]int32]Failure{}, note: note}
	w.admin = w.connect()
	w.must(w.admin.Cluster.EnsurePaths(t.Context()))
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) connect() *zkmeta.Client {
	s, err := session.New(session.Config{Servers: []string{"zookeeper:2181"}, SessionTimeout: 10 * time.Second, Dial: w.server.Dial})
	w.must(err)
	w.must(s.Start(w.t.Context()))
	w.t.Cleanup(func() {
		if err := s.Stop(context.Background()); !errors.Is(err, session.ErrStopped) { // expire has stopped it
			w.must(err)
		}
	})
	return zkmeta.New(s)
}

// start starts a new process of a broker.
func (w *world) start(id int32, kafka bool) {
	n := &node{Machine: New(id), w: w, id: id, zk: w.connect(), kafka: kafka, shown: Serving}
	n.watch = session.NewWatch(func(session.WatchEvent) { n.outdated.Store(true) })
	n.outdated.Store(true)
	if int(id) > len(w.nodes) {
		w.nodes = append(w.nodes, n)
	}
	w.nodes[id-1] = n
	n.register()
	n.Ready(w.now, true)
}

func (w *world) truth() *zkmeta.Membership {
	m, err := w.admin.Members.Read(w.t.Context(), nil)
	w.must(err)
	return m
}

// run lets all brokers work for a time.
func (w *world) run(d time.Duration) {
	for end := w.now + d; w.now < end; {
		w.now += interval
		running := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.dead || n.paused || n.kafka })
		for _, n := range running {
			n.tick()
			for _, to := range n.Peers() {
				n.probe(to)
			}
		}
		for busy := true; busy; {
			busy = false
			for _, n := range running {
				synctest.Wait() // for the watches
				if n.zooKeeper == (ZooKeeperState{}) {
					if n.outdated.Load() || n.NeedsRead() {
						n.read()
						n.elect()
						busy = true
					}
					busy = n.write() || busy
				}
				n.show()
			}
		}
	}
}

func (n *node) show() {
	if n.State() != n.shown {
		n.shown = n.State()
		n.w.note("%d is %v", n.id, n.shown)
	}
}

func (n *node) tick() {
	n.Tick(n.w.now, Tick{Timeout: n.w.timeout, ZooKeeper: n.zooKeeper, RolesEpoch: n.Self().Epoch})
}

func (n *node) probe(to zkmeta.MemberID) {
	other := n.w.nodes[to.Broker-1]
	switch failure, broken := n.w.links[[2]int32{n.id, to.Broker}]; {
	case failure != 0:
		n.Failed(n.w.now, to, failure)
	case broken || other.paused:
	case other.dead || other.State() == Fenced || other.State() == Isolated:
		n.Failed(n.w.now, to, Refused)
	default:
		n.Responded(n.w.now, Probe{n.Self(), to, n.w.now}, other.Respond(n.Self()))
	}
	n.show()
}

func (n *node) register() int64 {
	reg := zkmeta.BrokerRegistration{ID: n.id, JMXPort: -1, Endpoints: []zkmeta.Endpoint{{Listener: "L", SecurityProtocol: "PLAINTEXT", Host: "h", Port: n.id}}}
	if !n.kafka {
		reg.Features = map[string]zkmeta.FeatureRange{feature.Failover: {Max: 1}}
	}
	epoch, err := n.zk.Brokers.Register(n.w.t.Context(), n.zk.Session().SessionID(), reg)
	n.w.must(err)
	return epoch
}

// expire ends the session. A process that runs opens the next one.
func (n *node) expire() {
	n.w.must(n.zk.Session().Stop(n.w.t.Context()))
	if !n.dead {
		n.zk = n.w.connect()
		n.outdated.Store(true)
	}
}

func (n *node) read() {
	if !n.IsMember() && n.Membership().Session != n.zk.Session().SessionID() {
		n.register()
	}
	n.outdated.Store(false)
	m, err := n.zk.Members.Read(n.w.t.Context(), n.watch)
	n.w.must(err)
	n.Observe(n.w.now, m)
	n.show()
}

// elect tries to become the controller, also without a registration.
func (n *node) elect() {
	if n.Membership().Controller >= 0 {
		return
	}
	_, won, err := n.zk.Election.Claim(n.w.t.Context(), n.zk.Session().SessionID(), n.id)
	if won {
		n.w.note("%d is the controller", n.id)
	} else if !errors.Is(err, session.ErrNoNode) {
		n.w.must(err)
	}
}

// write does the machine's next write, however old its knowledge is. It reports whether there was one.
func (n *node) write() bool {
	ctx, members, m := n.w.t.Context(), n.zk.Members, n.Membership()
	var what string
	var err error
	switch next := n.Next().(type) {
	case nil:
		return false
	case Join:
		what, err = "joins", members.Join(ctx, m, n.Self())
	case Remove:
		what, err = "leaves", members.Remove(ctx, m, n.id)
	case Vote:
		what, err = fmt.Sprintf("votes against %d: %s", next.Suspect.Broker, next.Evidence), members.Vote(ctx, m, zkmeta.Vote(next))
	case Withdraw:
		what, err = fmt.Sprint("withdraws its vote against ", next.Suspect.Broker), members.Withdraw(ctx, m, zkmeta.Vote(next))
	case Evict:
		what = fmt.Sprintf("evicts %d with %d votes", next.Member.Broker, len(next.Votes))
		if next.BrokenLink {
			what += ", for a broken link"
		}
		before := n.w.truth()
		if err = members.Evict(ctx, m, zkmeta.Eviction(next)); err == nil {
			n.w.checkEviction(next, before, n.w.truth())
		}
	case Register:
		what, err = "registers", members.Leave(ctx, n.Self())
		n.Registered(n.register())
	}
	if err == nil {
		n.w.note("%d %s", n.id, what)
	} else if !errors.Is(err, zkmeta.ErrMembershipChanged) && !errors.Is(err, session.ErrExpired) {
		n.w.t.Fatal(err)
	}
	n.read()
	n.outdated.Store(true)
	return true
}

// checkEviction compares ZooKeeper before and after an eviction.
func (w *world) checkEviction(e Evict, before, after *zkmeta.Membership) {
	if _, registered := before.Registration(e.Member); !registered || len(after.Brokers) != len(before.Brokers)-1 {
		w.t.Errorf("the eviction of %v has deleted another registration", e.Member)
	}
	if 2*len(after.Active()) <= len(after.Members) {
		w.t.Errorf("only %d of %d members are active", len(after.Active()), len(after.Members))
	}
	for _, v := range e.Votes {
		stands := slices.ContainsFunc(before.Votes, func(o zkmeta.Vote) bool { return o.Voter == v.Voter && o.Suspect == v.Suspect })
		if _, registered := before.Registration(v.Voter); !stands || !registered {
			w.t.Errorf("the eviction counts a vote that is not valid: %v", v)
		}
	}
	if want := before.Controller; want == e.Member.Broker && after.Controller != -1 || want != e.Member.Broker && after.Controller != want {
		w.t.Errorf("the eviction of %d has changed the controller from %d to %d", e.Member.Broker, want, after.Controller)
	}
}
