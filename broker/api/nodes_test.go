package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// nodes are brokers that replicate to each other. Each has its own in-memory storage, handlers,
// and connections. The test acts as their controller.
type nodes struct {
	t        testing.TB
	settings *config.Settings
	brokers  map[int32]*node // running brokers
	disks    map[int32]*vfstest.Mem
	network  faultyNetwork
	// real is a directory on disk. If it is set, the brokers use it, and sockets. This does not
	// work in a synctest bubble.
	real string
	// sizes and slowDisks apply to the brokers that start later. Both are optional.
	sizes     replica.Sizes
	slowDisks func(vfstest.Call) time.Duration

	mu         sync.Mutex
	partitions map[protocol.TopicPartition]*decided
	epochs     int64 // the latest broker epoch
	alters     []kmsg.AlterPartitionRequest
	// onAlter, if set, may answer instead of the controller. If it returns nil, the controller
	// answers.
	onAlter func(*kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error)
	// onLookAgain, if set, is called when a broker asks the controller to send its roles again.
	onLookAgain func(id int32)
	// onConfirm, if set, is called before a leader asks whether it still leads.
	onConfirm func(to int32, req *kmsg.OffsetForLeaderEpochRequest)
}

// decided is the controller's state of a partition.
type decided struct {
	id            protocol.TopicID
	replicas, isr []int32
	leader, epoch int32
	version       int32
}

// node is one broker.
type node struct {
	id           int32
	epoch        atomic.Int64 // broker epoch
	store        *storage.Store
	view         *cluster.View
	replicas     *replica.Replicas
	groups       *group.Coordinator
	coordinators *coordinators.Set
	pool         *peer.Pool
	server       *server.Server
	listener     net.Listener
	dial         func(context.Context) (net.Conn, error)
}

// faultyNetwork causes network faults between brokers.
type faultyNetwork struct {
	mu     sync.Mutex
	rng    *rand.Rand
	delay  time.Duration                 // upper limit for each write
	steady func(bytes int) time.Duration // is added to each write; optional
	cut    int                           // one of this many writes breaks its connection; 0 means none
	apart  map[[2]int32]bool
	conns  map[*faultyConn]struct{}
}

// next returns how long a write takes, and whether it breaks the connection.
func (n *faultyNetwork) next(from, to int32) (delay time.Duration, broken bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.delay > 0 {
		delay = time.Duration(n.rng.Int64N(int64(n.delay)))
	}
	return delay, n.apart[[2]int32{from, to}] || n.cut > 0 && n.rng.IntN(n.cut) == 0
}

// setApart disconnects two brokers, or connects them again.
func (n *faultyNetwork) setApart(a, b int32, apart bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.apart == nil {
		n.apart = map[[2]int32]bool{}
	}
	n.apart[[2]int32{a, b}], n.apart[[2]int32{b, a}] = apart, apart
	for c := range n.conns {
		if apart && n.apart[[2]int32{c.from, c.to}] {
			c.Conn.Close()
			delete(n.conns, c)
		}
	}
}

func (n *faultyNetwork) connect(nc net.Conn, from, to int32) net.Conn {
	c := &faultyConn{nc, n, from, to}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns == nil {
		n.conns = map[*faultyConn]struct{}{}
	}
	n.conns[c] = struct{}{}
	return c
}

// faultyConn is a connection with network faults.
type faultyConn struct {
	net.Conn
	network  *faultyNetwork
	from, to int32
}

func (c *faultyConn) Write(b []byte) (int, error) {
	delay, broken := c.network.next(c.from, c.to)
	if c.network.steady != nil {
		delay += c.network.steady(len(b))
	}
	if delay > 0 {
		time.Sleep(delay)
	}
	if broken {
		c.Close()
		return 0, io.ErrClosedPipe
	}
	return c.Conn.Write(b)
}

// newNodes starts brokers 1 to n.
func newNodes(t testing.TB, n int, properties ...string) *nodes {
	t.Helper()
	given := map[string]string{"zookeeper.connect": "embedded"}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	settings, _, err := config.Parse(given)
	if err != nil {
		t.Fatal(err)
	}
	ns := &nodes{t: t, settings: settings, brokers: map[int32]*node{}, disks: map[int32]*vfstest.Mem{}, partitions: map[protocol.TopicPartition]*decided{}, epochs: 100}
	ns.startAll(n)
	return ns
}

func (ns *nodes) startAll(n int) {
	for id := int32(1); id <= int32(n); id++ {
		ns.disks[id] = vfstest.NewMem()
		ns.start(id)
	}
	ns.t.Cleanup(func() {
		for id := range ns.brokers {
			ns.stop(id)
		}
	})
}

// listen opens a broker's listener, and returns its address.
func (ns *nodes) listen(id int32) (net.Listener, func(context.Context) (net.Conn, error), error) {
	if ns.real == "" {
		l := inproc.Listen(fmt.Sprint("broker ", id))
		return l, l.Dial, nil
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	return l, func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", l.Addr().String())
	}, nil
}

// disk returns a broker's file system and its log directory.
func (ns *nodes) disk(id int32) (vfs.FS, string) {
	if ns.slowDisks != nil {
		slow := vfstest.NewFaults(ns.disks[id])
		slow.Delay(ns.slowDisks)
		return slow, "/data"
	}
	if ns.real == "" {
		return ns.disks[id], "/data"
	}
	return vfs.OS(), filepath.Join(ns.real, fmt.Sprint("broker", id))
}

// peers connects a node to the others: through the pool, and to the test as the controller.
type peers struct {
	*peer.Pool
	nodes *nodes
}

func (p peers) SendToController(_ context.Context, _ int32, req kmsg.Request) (kmsg.Response, error) {
	return p.nodes.alter(req.(*kmsg.AlterPartitionRequest))
}

func (p peers) Send(ctx context.Context, to peer.Target, req kmsg.Request) (kmsg.Response, error) {
	if q, ok := req.(*kmsg.OffsetForLeaderEpochRequest); ok && p.nodes.onConfirm != nil {
		p.nodes.onConfirm(to.Broker, q)
	}
	return p.Pool.Send(ctx, to, req)
}

// start starts a broker on its disk. It does not send the broker its roles.
func (ns *nodes) start(id int32) *node {
	ns.t.Helper()
	var err error
	check := func(what string) {
		ns.t.Helper()
		if err != nil {
			ns.t.Fatalf("broker %d: %s: %v", id, what, err)
		}
	}
	ns.mu.Lock()
	ns.epochs++
	n := &node{id: id, view: cluster.NewView()}
	n.epoch.Store(ns.epochs)
	ns.mu.Unlock()
	n.listener, n.dial, err = ns.listen(id)
	check("listen")
	fsys, dir := ns.disk(id)
	topicConfig := func(string) *config.Topic { return ns.settings.Topic(nil) }
	sameBoot := func(path string) (string, error) { return path, nil }
	n.store, err = storage.Open(storage.Config{Storage: config.Storage{Dirs: []string{dir}, HWCheckpointInterval: 5 * time.Second}, FileID: sameBoot}, fsys, commitlog.NewFileCache(100), nil)
	check("open")
	err = errors.Join(n.store.Identify(id, clusterID), n.store.Load(context.Background(), topicConfig))
	check("load")
	n.pool, err = peer.New(peer.Config{BrokerID: id, Listener: "PLAINTEXT",
		DialSelf: n.dial,
		Dial:     func(ctx context.Context, e cluster.Endpoint) (net.Conn, error) { return ns.dial(ctx, id, e.Port) },
	}, n.view)
	check("peers")
	log := slog.New(slog.DiscardHandler)
	if os.Getenv("TEST_LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("broker", id)
	}
	n.replicas, err = replica.New(replica.Config{
		BrokerID:    id,
		TopicConfig: func(context.Context, string) (*config.Topic, error) { return topicConfig(""), nil },
		Peers:       peers{n.pool, ns},
		BrokerEpoch: n.epoch.Load,
		Replication: ns.settings.Broker().Replication,
		Sizes:       ns.sizes,
		ResendRoles: func() {
			if ns.onLookAgain != nil {
				ns.onLookAgain(id)
			}
		},
		Logger: log,
	}, n.store, n.view)
	check("replicas")
	ctx := context.Background()
	set := newCoordinators(ns.t, ns.settings, n.replicas, n.view, n.pool, &fakeIDs{}, io.Discard)
	n.groups, n.coordinators = set.Groups, set
	err = errors.Join(n.pool.Start(ctx), n.store.Start(ctx), n.replicas.Start(ctx), n.groups.Start(ctx))
	check("start")
	routes, err := Routes(Deps{
		BrokerID: id, ClusterID: clusterID, BrokerEpoch: n.epoch.Load, Features: func() feature.Finalized { return feature.Finalized{} },
		Settings: ns.settings, View: n.view, Store: n.store, Replicas: n.replicas,
		Topics: &fakeTopics{}, Controller: &fakeController{}, ProducerIDs: &fakeIDs{}, Coordinators: set, ZooKeeperOffsets: &fakeOffsets{},
		Users: &fakeUsers{}, BrokerConfigs: fakeBrokerConfigs{}, ClientQuotas: fakeQuotas{}, GroupConfigs: fakeGroupConfigs{}, Logger: log,
		Fetch: fetchLimits, FetchWorkBytes: 16 << 20, MetadataCache: NewMetadataCache(n.view, 1<<20),
	})
	check("routes")
	n.server, err = server.New(server.Config{Log: log}, routes, []server.Listener{{Listener: n.listener, Name: "PLAINTEXT", InterBroker: true}})
	check("server")
	err = n.server.Start(ctx)
	check("server")
	ns.mu.Lock()
	ns.brokers[id] = n
	ns.mu.Unlock()
	ns.tellAll()
	return n
}

func (ns *nodes) dial(ctx context.Context, from, to int32) (net.Conn, error) {
	if _, broken := ns.network.next(from, to); broken {
		return nil, errors.New("the network is down")
	}
	ns.mu.Lock()
	n := ns.brokers[to]
	ns.mu.Unlock()
	if n == nil {
		return nil, fmt.Errorf("broker %d is down", to)
	}
	c, err := n.dial(ctx)
	if err != nil || ns.real != "" {
		return c, err
	}
	return ns.network.connect(c, from, to), nil
}

// stop stops a broker cleanly.
func (ns *nodes) stop(id int32) {
	ns.t.Helper()
	ns.mu.Lock()
	n := ns.brokers[id]
	delete(ns.brokers, id)
	ns.mu.Unlock()
	ctx := context.Background()
	n.groups.Stop()
	if err := errors.Join(n.server.Stop(ctx), n.replicas.Stop(ctx), n.pool.Stop(ctx), n.store.Stop(ctx)); err != nil {
		ns.t.Errorf("stop broker %d: %v", id, err)
	}
}

// kill ends a broker like kill -9. With an rng it simulates a power loss.
func (ns *nodes) kill(id int32, rng *rand.Rand) {
	ns.t.Helper()
	var after *vfstest.Mem
	if rng != nil {
		after = ns.disks[id].Crash(rng)
	} else {
		after = ns.disks[id].Kill()
	}
	ns.stop(id)
	ns.disks[id] = after
}

// up returns the sorted ids of the running brokers.
func (ns *nodes) up() (ids []int32) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	for id := range ns.brokers {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// tellAll sends the live brokers and the state of all partitions to all brokers
// (UpdateMetadata).
func (ns *nodes) tellAll() {
	for _, id := range ns.up() {
		ns.brokers[id].view.Apply(ns.update())
	}
}

func (ns *nodes) update() cluster.Update {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	u := cluster.Update{ControllerID: 1}
	for id := range ns.brokers {
		u.Brokers = append(u.Brokers, cluster.Broker{ID: id, Endpoints: []cluster.Endpoint{{Listener: "PLAINTEXT", Host: "host", Port: id, SecurityProtocol: "PLAINTEXT"}}})
	}
	for tp, d := range ns.partitions {
		u.Topics = append(u.Topics, cluster.TopicUpdate{Name: tp.Topic, ID: d.id, Partitions: []cluster.Partition{{
			ID: tp.Partition, Leader: d.leader, LeaderEpoch: d.epoch, ISR: slices.Clone(d.isr), Replicas: d.replicas, PartitionEpoch: d.version}}})
	}
	return u
}

// create creates a partition with these replicas. The first one is the leader.
func (ns *nodes) create(tp protocol.TopicPartition, replicas ...int32) {
	ns.t.Helper()
	ns.mu.Lock()
	ns.partitions[tp] = &decided{id: topicID(tp.Topic), replicas: replicas, isr: slices.Clone(replicas), leader: replicas[0]}
	ns.mu.Unlock()
	ns.tellAll()
	ns.send(tp, ns.up()...)
}

// lead makes a broker the leader in a new epoch. Without isr, the ISR stays the same.
func (ns *nodes) lead(tp protocol.TopicPartition, leader int32, isr ...int32) {
	ns.t.Helper()
	ns.mu.Lock()
	d := ns.partitions[tp]
	d.leader = leader
	d.epoch++
	d.version++
	if isr != nil {
		d.isr = isr
	}
	ns.mu.Unlock()
	ns.tellAll()
	ns.send(tp, ns.up()...)
}

// send sends LeaderAndIsr to brokers, one after the other.
func (ns *nodes) send(tp protocol.TopicPartition, to ...int32) {
	ns.t.Helper()
	for _, id := range to {
		if err := ns.trySend(tp, id); err != nil {
			ns.t.Fatalf("broker %d: %v", id, err)
		}
	}
}

func (ns *nodes) trySend(tp protocol.TopicPartition, to int32) error {
	ns.mu.Lock()
	d := ns.partitions[tp]
	n := ns.brokers[to]
	c := replica.RoleChange{Partition: tp, TopicID: d.id, Leader: d.leader, LeaderEpoch: d.epoch, PartitionEpoch: d.version, ControllerEpoch: 1,
		Replicas: d.replicas, ISR: slices.Clone(d.isr), IsNew: d.epoch == 0}
	ns.mu.Unlock()
	if n == nil || !slices.Contains(d.replicas, to) {
		return nil
	}
	errs, err := n.replicas.Roles.Apply(context.Background(), 1, []replica.RoleChange{c})
	if err = errors.Join(append(errs, err)...); errors.Is(err, kerr.StaleControllerEpoch) {
		return nil // the broker already knows this role
	}
	return err
}

// alter is the controller's side of AlterPartition (spec §2).
func (ns *nodes) alter(req *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
	ns.mu.Lock()
	ns.alters = append(ns.alters, *req)
	hook := ns.onAlter
	ns.mu.Unlock()
	if hook != nil {
		if resp, err := hook(req); resp != nil || err != nil {
			return resp, err
		}
	}
	ns.mu.Lock()
	defer ns.mu.Unlock()
	resp := kmsg.NewPtrAlterPartitionResponse()
	for _, t := range req.Topics {
		out := kmsg.AlterPartitionResponseTopic{TopidID: t.TopicID, Topic: t.Topic}
		if !protocol.TopicID(t.TopicID).IsZero() {
			out.Topic = ""
		}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, ns.decide(protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}, &p))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, nil
}

func (ns *nodes) decide(tp protocol.TopicPartition, p *kmsg.AlterPartitionRequestTopicPartition) kmsg.AlterPartitionResponseTopicPartition {
	d := ns.partitions[tp]
	out := kmsg.AlterPartitionResponseTopicPartition{Partition: p.Partition}
	same := d != nil && d.epoch == p.LeaderEpoch && slices.Equal(d.isr, p.NewISR)
	switch {
	case d == nil:
		out.ErrorCode = kerr.UnknownTopicOrPartition.Code
	case p.LeaderEpoch < d.epoch:
		out.ErrorCode = kerr.FencedLeaderEpoch.Code
	case same:
	case p.PartitionEpoch < d.version:
		out.ErrorCode = kerr.InvalidUpdateVersion.Code
	case slices.ContainsFunc(p.NewISR, func(id int32) bool { return ns.brokers[id] == nil }):
		out.ErrorCode = kerr.IneligibleReplica.Code
	default:
		d.isr = slices.Clone(p.NewISR)
		d.version++
	}
	if out.ErrorCode == 0 {
		out.LeaderID, out.LeaderEpoch, out.ISR, out.PartitionEpoch = d.leader, d.epoch, slices.Clone(d.isr), d.version
	}
	return out
}

// isr returns the ISR in the controller's state, sorted.
func (ns *nodes) isr(tp protocol.TopicPartition) []int32 {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	return slices.Sorted(slices.Values(ns.partitions[tp].isr))
}

func (ns *nodes) partition(id int32, tp protocol.TopicPartition) *replica.Partition {
	ns.t.Helper()
	p, err := ns.brokers[id].replicas.Partition(tp)
	if err != nil {
		ns.t.Fatalf("broker %d: %v", id, err)
	}
	return p
}

func (ns *nodes) log(id int32, tp protocol.TopicPartition) *commitlog.Log {
	ns.t.Helper()
	log, err := ns.partition(id, tp).Log()
	if err != nil {
		ns.t.Fatalf("broker %d: %v", id, err)
	}
	return log
}

// append appends a batch of one record, with acks=1, and returns its offset.
func (ns *nodes) append(id int32, tp protocol.TopicPartition, value string) int64 {
	ns.t.Helper()
	r, err := ns.partition(id, tp).Append(oneRecord(value), replica.AppendRequest{ProduceVersion: 11, Acks: replica.AcksLeader})
	if err != nil {
		ns.t.Fatalf("append to broker %d: %v", id, err)
	}
	return r.BaseOffset
}

// bytes returns a log's batches with offsets from from up to, but not including, below.
func (ns *nodes) bytes(id int32, tp protocol.TopicPartition, from, below int64) []byte {
	ns.t.Helper()
	log := ns.log(id, tp)
	var all []byte
	for from < below {
		r, err := log.Reader.Read(from, 1<<20, below, true)
		if err != nil {
			ns.t.Fatalf("broker %d: %v", id, err)
		}
		before := len(all)
		all, err = r.AppendTo(all)
		r.Release()
		if err != nil {
			ns.t.Fatal(err)
		}
		if len(all) == before {
			break
		}
		from = nextOffset(ns.t, all[before:])
	}
	return all
}
