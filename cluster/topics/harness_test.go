package topics_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// testCluster has a real ZooKeeper server, session, controller and topic manager. Its
// brokers only accept the controller's requests.
type testCluster struct {
	t        testing.TB
	ctx      context.Context
	zk       *zkmeta.Client
	view     *cluster.View
	settings *config.Settings
	topics   *topics.Manager
	brokers  *listeningBrokers
	tiering  tieringAnswers
	others   []*session.Client
	dial     func(context.Context, string) (net.Conn, error)
	meter    zkmetatest.Meter // of all sessions
}

// newTestCluster starts a cluster in which broker 1 is the controller. stop ends it.
func newTestCluster(t testing.TB, store zkserver.Store, settings map[string]string) (l *testCluster, stop func()) {
	l = &testCluster{t: t, ctx: context.Background(), view: cluster.NewView()}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	properties := map[string]string{"zookeeper.connect": "embedded", "broker.id": "1"}
	for name, value := range settings {
		properties[name] = value
	}
	var err error
	l.settings, _, err = config.Parse(properties)
	must(err)
	server, err := zkserver.New(zkserver.Config{MinSessionTimeout: time.Second}, store)
	must(err)
	must(server.Start(l.ctx))
	listener := inproc.Listen("zookeeper")
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(listener) })
	l.dial = l.meter.Wrap(func(ctx context.Context, _ string) (net.Conn, error) { return listener.Dial(ctx) })

	s := l.connect()
	l.zk = zkmeta.New(s)
	must(l.zk.Cluster.EnsurePaths(l.ctx))
	_, err = l.zk.Brokers.Register(l.ctx, s.SessionID(), registration(1, ""))
	must(err)
	l.brokers = &listeningBrokers{view: l.view}
	c, err := controller.New(controller.Config{
		BrokerID: 1, Listener: "PLAINTEXT", InterBroker: "PLAINTEXT", Settings: l.settings,
	}, l.zk, l.brokers)
	must(err)
	must(c.Start(l.ctx))
	l.topics, err = topics.New(topics.Config{Random: func(int) int { return 0 }, Internal: internalTopic, Peers: &l.tiering}, l.zk, l.view, l.settings)
	must(err)
	l.awaitBrokers(1)
	return l, func() {
		must(c.Stop(l.ctx))
		for _, other := range l.others {
			must(other.Stop(l.ctx))
		}
		must(s.Stop(l.ctx))
		must(server.Stop(l.ctx))
		serving.Wait()
	}
}

// internalTopic stands for the coordinators. Its only topic is __own.
func internalTopic(cfg *config.Broker, name string) (topics.Internal, bool) {
	configs := map[string]string{"cleanup.policy": "compact", "segment.bytes": "1000"}
	return topics.Internal{Partitions: cfg.Offsets.Partitions, ReplicationFactor: cfg.Offsets.ReplicationFactor, Configs: configs}, name == "__own"
}

func (l *testCluster) connect() *session.Client {
	l.t.Helper()
	s, err := session.New(session.Config{Servers: []string{"zookeeper:2181"}, SessionTimeout: 10 * time.Second, MaxInFlight: 1000, Dial: l.dial})
	if err == nil {
		err = s.Start(l.ctx)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return s
}

// otherManager returns the manager of another process. It must not be used together with brokerUp.
func (l *testCluster) otherManager() *topics.Manager {
	l.t.Helper()
	s := l.connect()
	l.others = append(l.others, s)
	m, err := topics.New(topics.Config{}, zkmeta.New(s), l.view, l.settings)
	if err != nil {
		l.t.Fatal(err)
	}
	return m
}

// brokerUp registers another broker and waits until it is in the view.
func (l *testCluster) brokerUp(id int32, rack string) {
	l.t.Helper()
	s := l.connect()
	l.others = append(l.others, s)
	if _, err := zkmeta.New(s).Brokers.Register(l.ctx, s.SessionID(), registration(id, rack)); err != nil {
		l.t.Fatal(err)
	}
	l.awaitBrokers(1 + len(l.others))
}

func (l *testCluster) awaitBrokers(n int) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.ctx, 10*time.Second)
	defer cancel()
	if _, err := l.view.Wait(ctx, func(s *cluster.Snapshot) bool { return len(s.Brokers()) == n }); err != nil {
		l.t.Fatal("waiting for brokers:", err)
	}
}

func registration(id int32, rack string) zkmeta.BrokerRegistration {
	return zkmeta.BrokerRegistration{ID: id, Rack: rack, JMXPort: -1, Endpoints: []zkmeta.Endpoint{
		{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Host: fmt.Sprint("b", id), Port: 9092},
	}}
}

// listeningBrokers answers every request without an error. It applies the UpdateMetadata
// requests to broker 1 to the view.
type listeningBrokers struct {
	view *cluster.View

	mu       sync.Mutex
	requests map[string]int
	deaf     bool // requests to broker 1 fail
}

func (b *listeningBrokers) Send(ctx context.Context, to peer.Target, req kmsg.Request) (kmsg.Response, error) {
	b.mu.Lock()
	deaf := b.deaf
	if b.requests == nil {
		b.requests = map[string]int{}
	}
	b.requests[kmsg.NameForKey(req.Key())]++
	b.mu.Unlock()
	if deaf {
		return nil, peer.ErrDisconnected
	}
	resp := req.ResponseKind()
	switch r := req.(type) {
	case *peer.Encoded:
		if to.Broker == 1 && r.Key() == kmsg.UpdateMetadata.Int16() {
			decoded, err := updatemetadata.Decode(r.GetVersion(), r.AppendTo(nil))
			if err != nil {
				return nil, err
			}
			b.view.Apply(decoded.Update(b.view.Snapshot()))
		}
	case *kmsg.StopReplicaRequest:
		answer := resp.(*kmsg.StopReplicaResponse)
		for _, topic := range r.Topics {
			for _, p := range topic.PartitionStates {
				answer.Partitions = append(answer.Partitions, kmsg.StopReplicaResponsePartition{Topic: topic.Topic, Partition: p.Partition})
			}
		}
	}
	return resp, nil
}

func (b *listeningBrokers) setDeaf(deaf bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deaf = deaf
}
