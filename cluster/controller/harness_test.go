package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// testCluster has a real controller on broker 1 and a ZooKeeper server in memory. All
// brokers are fakes: each has a registration and a record of the controller's requests. The
// cluster runs in a synctest bubble.
type testCluster struct {
	logger         *slog.Logger // of the controller; nil means testLogger
	t              testing.TB
	ctx            context.Context
	dial           func(context.Context) (net.Conn, error) // to ZooKeeper
	chroot         string
	store          zkserver.Store
	server         *zkserver.Server
	listener       *inproc.Listener
	serving        sync.WaitGroup
	admin          *zkmeta.Client // has its own session, like an admin tool
	settings       *config.Settings
	controller     *Controller
	self           *session.Client // session of broker 1 and its controller
	others         map[int32]*session.Client
	fakes          *fakeBrokers
	sender         peer.Sender // sends to the fake brokers; fakes if nil
	created        int
	beforeStart    func() // called between the registration of broker 1 and the start of its controller
	separateWrites bool   // see zkmeta.WriteSeparately
	disconnected   bool   // broker 1 cannot reach ZooKeeper
	mu             sync.Mutex
	conns          []net.Conn // connections of broker 1 to ZooKeeper
	fault          *fault     // affects conns if not nil
	// latency delays what broker 1 reads from ZooKeeper (see faultyConn).
	latency time.Duration
	// batchPartitions is that of the controller's Config.
	batchPartitions int
}

const sessionTimeout = 6 * time.Second

func newTestCluster(t testing.TB, settings map[string]string) *testCluster {
	tc := &testCluster{t: t, ctx: context.Background(), store: zkserver.NewMemStore(), others: map[int32]*session.Client{}}
	tc.dial = tc.dialServer
	tc.startServer()
	tc.prepare(settings)
	return tc
}

// prepare creates the paths that every cluster has, and the fake brokers.
func (tc *testCluster) prepare(settings map[string]string) {
	properties := map[string]string{"zookeeper.connect": "embedded", "broker.id": "1"}
	for name, value := range settings {
		properties[name] = value
	}
	var err error
	tc.settings, _, err = config.Parse(properties)
	tc.must(err)
	tc.admin = zkmeta.New(tc.connect(tc.dial, nil))
	tc.must(tc.admin.Cluster.EnsurePaths(tc.ctx))
	tc.fakes = &fakeBrokers{t: tc.t, self: 1, received: map[int32]*received{}, unreachable: map[int32]bool{}, failing: map[int32]map[string]int16{}, ends: map[int32]map[string]int64{}, epochs: map[int32]int64{}, knowledge: map[int32]*brokerKnowledge{}, gone: map[int32]bool{}, leaders: map[leaderEpoch]int32{}, steps: map[updatemetadata.Step]int{}}
}

func (tc *testCluster) must(err error) {
	tc.t.Helper()
	if err != nil {
		tc.t.Fatal(err)
	}
}

// startServer starts a ZooKeeper server on the cluster's store.
func (tc *testCluster) startServer() {
	tc.t.Helper()
	server, err := zkserver.New(zkserver.Config{MinSessionTimeout: time.Second}, tc.store)
	tc.must(err)
	tc.must(server.Start(tc.ctx))
	listener := inproc.Listen("zookeeper")
	tc.mu.Lock()
	tc.server, tc.listener = server, listener
	tc.mu.Unlock()
	tc.serving.Go(func() { server.Serve(listener) })
}

func (tc *testCluster) connect(dial func(context.Context) (net.Conn, error), onSession func(session.Event)) *session.Client {
	tc.t.Helper()
	s, err := session.New(tc.sessionConfig(dial))
	tc.must(err)
	if onSession != nil {
		s.OnSession(onSession)
	}
	tc.must(s.Start(tc.ctx))
	return s
}

func (tc *testCluster) sessionConfig(dial func(context.Context) (net.Conn, error)) session.Config {
	return session.Config{
		Servers: []string{"zookeeper:2181"}, Chroot: tc.chroot, SessionTimeout: sessionTimeout, MaxInFlight: 10,
		Dial: func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) },
	}
}

// startController registers broker 1 and starts its controller.
func (tc *testCluster) startController() {
	tc.t.Helper()
	var running *Controller
	var register func(context.Context, session.ID) error
	var registered session.ID
	var mu sync.Mutex
	tc.self = tc.connect(tc.dialZooKeeper, func(e session.Event) {
		mu.Lock()
		defer mu.Unlock()
		if running != nil {
			running.OnSession(e)
		}
		if e.Kind == session.Connected && e.Session != registered {
			if registered = e.Session; running != nil {
				go register(tc.ctx, e.Session) // as a broker does; it fails only with the session
			}
		}
	})
	zk := zkmeta.New(tc.self)
	if tc.separateWrites {
		zk.WriteSeparately()
	}
	register = func(ctx context.Context, id session.ID) error {
		epoch, err := zk.Brokers.Register(ctx, id, registrationOf(1))
		if err == nil {
			tc.fakes.registered(1, epoch)
		}
		return err
	}
	tc.must(register(tc.ctx, tc.self.SessionID()))
	sender := tc.sender
	if sender == nil {
		sender = tc.fakes
	}
	c, err := New(Config{
		BrokerID: 1, Listener: "INTERNAL", InterBroker: "INTERNAL",
		Settings: tc.settings, Logger: cmp.Or(tc.logger, testLogger(tc.t)), batchPartitions: tc.batchPartitions,
	}, zk, sender)
	tc.must(err)
	mu.Lock()
	running = c
	mu.Unlock()
	tc.controller = c
	if tc.beforeStart != nil {
		tc.beforeStart()
	}
	tc.must(c.Start(tc.ctx))
}

func (tc *testCluster) dialZooKeeper(ctx context.Context) (net.Conn, error) {
	tc.mu.Lock()
	disconnected := tc.disconnected
	tc.mu.Unlock()
	if disconnected {
		return nil, errors.New("disconnected from ZooKeeper")
	}
	c, err := tc.dial(ctx)
	if err != nil {
		return nil, err
	}
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.conns = append(tc.conns, c)
	return &faultyConn{Conn: c, current: tc.currentFault, latency: tc.currentLatency, together: !tc.separateWrites}, nil
}

func (tc *testCluster) setLatency(d time.Duration) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.latency = d
}

func (tc *testCluster) currentLatency() time.Duration {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	return tc.latency
}

func (tc *testCluster) setFault(f *fault) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.fault = f
}

func (tc *testCluster) currentFault() *fault {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	return tc.fault
}

func (tc *testCluster) dialServer(ctx context.Context) (net.Conn, error) {
	tc.mu.Lock()
	listener := tc.listener
	tc.mu.Unlock()
	return listener.Dial(ctx)
}

// disconnect closes broker 1's connections to ZooKeeper and refuses new ones, or allows
// them again.
func (tc *testCluster) disconnect(off bool) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	tc.disconnected = off
	if off {
		for _, c := range tc.conns {
			c.Close()
		}
		tc.conns = nil
	}
}

// brokerUp registers another broker.
func (tc *testCluster) brokerUp(id int32) {
	tc.t.Helper()
	if old := tc.others[id]; old != nil {
		tc.others[-id] = old // the session of an evicted process, until close
	}
	tc.register(id, tc.connect(tc.dial, nil))
}

// join makes a broker a member of fail-over. It returns the member, and the membership from before.
func (tc *testCluster) join(id int32) (zkmeta.MemberID, *zkmeta.Membership) {
	tc.t.Helper()
	members := zkmeta.New(tc.others[id]).Members
	m, err := members.NewReader(func() {}).Read(tc.ctx)
	tc.must(err)
	i := slices.IndexFunc(m.Brokers, func(b zkmeta.LiveBroker) bool { return b.ID == id })
	member := zkmeta.MemberID{Broker: id, Epoch: m.Brokers[i].Epoch}
	tc.must(members.Join(tc.ctx, m, member))
	return member, m
}

// evict makes a broker a member of fail-over, and evicts it.
func (tc *testCluster) evict(id int32) {
	tc.t.Helper()
	member, m := tc.join(id)
	tc.must(zkmeta.New(tc.others[id]).Members.Evict(tc.ctx, m, zkmeta.Eviction{Member: member}))
}

// reportLinks reports the link between two ends as broken, and a broker as unreachable. Both are optional.
func (tc *testCluster) reportLinks(ends []int, unreachable int32) {
	tc.t.Helper()
	var r cluster.LinkReport
	if len(ends) == 2 {
		r.Links.Broken = map[cluster.Link]bool{cluster.LinkBetween(int32(ends[0]), int32(ends[1])): true}
	}
	if unreachable > 0 {
		member, _ := tc.join(unreachable)
		m, err := zkmeta.New(tc.self).Members.NewReader(func() {}).Read(tc.ctx)
		tc.must(err)
		r.Unreachable = map[int32]bool{unreachable: true}
		r.Links.Faulty = r.Unreachable
		r.Evictions, r.Membership = []zkmeta.Eviction{{Member: member}}, m
	}
	tc.controller.LinksChanged(r)
}

func (tc *testCluster) register(id int32, s *session.Client) {
	tc.t.Helper()
	epoch, err := zkmeta.New(s).Brokers.Register(tc.ctx, s.SessionID(), registrationOf(id))
	tc.must(err)
	tc.others[id] = s
	tc.fakes.registered(id, epoch)
}

// bounce replaces a broker's registration by one in a new session. It does so in one
// transaction, so that the registration is never missing.
func (tc *testCluster) bounce(id int32) {
	tc.t.Helper()
	s := tc.connect(tc.dial, nil)
	data, err := registrationOf(id).Encode()
	tc.must(err)
	path := zkmeta.BrokerIDPath(id)
	r, err := s.Do1(tc.ctx, 0, session.Multi(
		session.Delete(path, session.AnyVersion),
		session.Create(path, nil, session.Ephemeral),
		session.Set(path, data, 0),
	))
	tc.must(err)
	tc.fakes.registered(id, r.Multi[2].Stat.Czxid)
	tc.must(tc.others[id].Stop(tc.ctx))
	tc.others[id] = s
}

// brokerDown closes the broker's session. This deletes its registration.
func (tc *testCluster) brokerDown(id int32) {
	tc.t.Helper()
	tc.must(tc.others[id].Stop(tc.ctx))
	delete(tc.others, id)
	tc.fakes.mu.Lock()
	tc.fakes.gone[id] = true
	tc.fakes.mu.Unlock()
}

// kafkaBroker is the broker that needs a whole state in one request.
const kafkaBroker = 3

func registrationOf(id int32) zkmeta.BrokerRegistration {
	return zkmeta.BrokerRegistration{ID: id, JMXPort: -1, MetadataInParts: id != kafkaBroker, Endpoints: []zkmeta.Endpoint{
		{Listener: "CLIENTS", SecurityProtocol: "SASL_SSL", Host: fmt.Sprint("b", id), Port: 9092},
		{Listener: "INTERNAL", SecurityProtocol: "PLAINTEXT", Host: fmt.Sprint("b", id), Port: 9093},
	}}
}

// endSelf ends the session of broker 1 from outside, without notifying its client.
func (tc *testCluster) endSelf() {
	id, password := tc.self.SessionPassword()
	tc.must(session.CloseSession(tc.ctx, tc.sessionConfig(tc.dial), id, password))
}

func (tc *testCluster) close() {
	tc.disconnect(false)
	if tc.controller != nil {
		if err := tc.controller.Stop(tc.ctx); err != nil {
			tc.t.Error(err)
		}
		tc.self.Stop(tc.ctx)
	}
	for _, s := range tc.others {
		s.Stop(tc.ctx)
	}
	tc.admin.Session().Stop(tc.ctx)
	if tc.server != nil {
		tc.server.Stop(tc.ctx)
	}
	tc.serving.Wait()
}

// createTopic writes a topic's znodes. assignment[i] lists the replicas of partition i.
func (tc *testCluster) createTopic(name string, assignment [][]int32, configs map[string]string) error {
	id := protocol.TopicID{}
	tc.created++
	copy(id[:], fmt.Sprint(name, "-", tc.created)) // a different id for each topic
	data, err := zkmeta.NewTopicAssignment(id, assignment).Encode()
	if err != nil {
		return err
	}
	// Write the znodes directly: CreateTopic needs a controller, but some topics must be
	// older than the controller.
	encoded, err := zkmeta.EncodeConfig(configs)
	if err != nil {
		return err
	}
	zk := tc.admin.Session()
	if _, err := zk.Do1(tc.ctx, 0, session.Create(zkmeta.TopicConfig(name).Path(), encoded, session.Persistent)); err != nil {
		return err
	}
	_, err = zk.Do1(tc.ctx, 0, session.Create(zkmeta.TopicPath(name), data, session.Persistent))
	return err
}
