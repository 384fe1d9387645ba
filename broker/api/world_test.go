package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglevel"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/txn"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a broker with storage in memory and everything that its handlers need, except ZooKeeper:
// topics, controller and producer ids are fakes. Requests use connections, like those of clients.
type world struct {
	finalized       atomic.Pointer[feature.Finalized] // nil: no feature is on
	t               testing.TB
	settings        *config.Settings
	view            *cluster.View
	disk            *vfstest.Faults // unused if the test names a log directory
	store           *storage.Store
	replicas        *replica.Replicas
	groups          *group.Coordinator
	txns            *txn.Coordinator
	peers           *peer.Pool
	old             *fakeOffsets
	users           fakeUsers
	topics          *fakeTopics
	control         *fakeController
	routes          []server.Route
	server          *server.Server
	brokers         *inproc.Listener // listener PLAINTEXT, for brokers and clients
	clients         *inproc.Listener // listener CLIENT, for clients only
	conn            net.Conn         // connected to the listener brokers; see call
	next            int32
	logs            logBuffer
	coordinatorLogs logBuffer
	catchUps        atomic.Int32 // how often a handler waited for its changes in ZooKeeper
}

const (
	self      int32 = 1
	testWait        = 2 * time.Minute
	clusterID       = "NyyirfviREmETMc30zMIMg"
)

// newWorld starts a broker with the given settings.
func newWorld(t testing.TB, properties ...string) *world {
	t.Helper()
	return newWorldWithin(t, server.Config{}, properties...)
}

// newWorldWithin is newWorld with other server limits.
func newWorldWithin(t testing.TB, limits server.Config, properties ...string) *world {
	t.Helper()
	return newWorldWith(t, limits, func(*Deps) {}, properties...)
}

// newWorldWith is newWorldWithin with other dependencies of the handlers.
func newWorldWith(t testing.TB, limits server.Config, edit func(*Deps), properties ...string) *world {
	t.Helper()
	return newWorldOn(t, nil, limits, edit, properties...)
}

// newWorldOn is newWorldWith with a reader of tiered storage.
func newWorldOn(t testing.TB, tier replica.RemoteReader, limits server.Config, edit func(*Deps), properties ...string) *world {
	t.Helper()
	given := map[string]string{"zookeeper.connect": "embedded", "broker.id": "1", "log.dirs": "/data"}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		given[name] = value
	}
	w := &world{t: t, view: cluster.NewView(), control: &fakeController{active: true}}
	var err error
	check := func(what string) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	w.settings, _, err = config.Parse(given)
	check("settings")
	w.topics = &fakeTopics{w: w, own: map[string]map[string]string{}}
	w.disk = vfstest.NewFaults(vfstest.NewMem())
	var fsys vfs.FS = w.disk
	if given["log.dirs"] != "/data" {
		fsys = vfs.OS()
	}
	w.store, err = storage.Open(storage.Config{
		Storage:            config.Storage{Dirs: []string{given["log.dirs"]}},
		VerifyTransactions: func() bool { return w.settings.Broker().Transactions.Verify },
	}, fsys, commitlog.NewFileCache(100), nil)
	check("open")
	err = errors.Join(w.store.Identify(self, clusterID), w.store.Load(context.Background(), w.topicConfig))
	check("load")
	w.replicas, err = replica.New(replica.Config{BrokerID: self, RemoteReader: tier, InternalTopics: coordinators.InternalTopics(), TopicConfig: func(_ context.Context, topic string) (*config.Topic, error) { return w.topicConfig(topic), nil }}, w.store, w.view)
	check("replicas")
	w.brokers, w.clients = inproc.Listen("brokers"), inproc.Listen("clients")
	w.peers, err = peer.New(peer.Config{BrokerID: self, Listener: "PLAINTEXT", DialSelf: w.brokers.Dial,
		Dial: func(context.Context, cluster.Endpoint) (net.Conn, error) {
			return nil, errors.New("there are no other brokers")
		},
	}, w.view)
	check("peers")
	ids := &fakeIDs{}
	set := newCoordinators(t, w.settings, w.replicas, w.view, w.peers, ids, &w.coordinatorLogs)
	w.groups, w.txns = set.Groups, set.Transactions
	w.old = &fakeOffsets{at: map[string]int64{}}
	err = errors.Join(w.store.Start(context.Background()), w.replicas.Start(context.Background()), w.peers.Start(context.Background()), set.Start(context.Background()))
	check("start")
	log := slog.New(slog.NewTextHandler(&w.logs, nil))
	deps := Deps{
		BrokerID: self, ClusterID: clusterID,
		BrokerEpoch: func() int64 { return 30 }, Features: w.features,
		Settings: w.settings, View: w.view, MetadataCache: NewMetadataCache(w.view, 1<<20), Store: w.store, Replicas: w.replicas,
		Topics: w.topics, Controller: w.control, ProducerIDs: ids, Coordinators: set, ZooKeeperOffsets: w.old,
		Users: &w.users, BrokerConfigs: fakeBrokerConfigs{}, ClientQuotas: fakeQuotas{}, GroupConfigs: fakeGroupConfigs{}, Logger: log,
		Fetch: fetchLimits, FetchWorkBytes: 16 << 20, RemoteSearchBytes: 16 << 20,
		Levels: loglevel.New(log.Handler()), CatchUp: func(context.Context) { w.catchUps.Add(1) },
	}
	edit(&deps)
	w.routes, err = Routes(deps)
	check("routes")
	limits.Log = log
	limits.TopicExists = func(name string) bool {
		_, exists := w.view.Snapshot().Topic(name)
		return exists
	}
	srv, err := server.New(limits, w.routes, []server.Listener{
		{Listener: w.brokers, Name: "PLAINTEXT", InterBroker: true},
		{Listener: w.clients, Name: "CLIENT", Protocol: "SASL_PLAINTEXT"}, // without SASL's settings, so there is no login
	})
	check("server")
	w.server = srv
	err = srv.Start(context.Background())
	check("server")
	w.conn = w.dial(w.brokers)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testWait)
		defer cancel()
		w.conn.Close()
		if err := errors.Join(set.Stop(ctx), w.peers.Stop(ctx), srv.Stop(ctx), w.replicas.Stop(ctx), w.store.Stop(ctx)); err != nil {
			t.Error(err)
		}
	})
	w.update(1)
	return w
}

// newCoordinators returns a broker's coordinators. They are not started.
func newCoordinators(t testing.TB, settings *config.Settings, replicas *replica.Replicas, view *cluster.View, peers *peer.Pool, ids *fakeIDs, log io.Writer) *coordinators.Set {
	t.Helper()
	set, err := coordinators.New(coordinators.Deps{
		Config: settings.Broker(), Sizes: sizing.Of(4<<30, 2), Replicas: replicas, View: view, Peers: peers, NextProducerID: ids.Next,
		Features: func() feature.Finalized {
			return feature.Finalized{Levels: map[string]int16{feature.Group: 1, feature.Share: 1, feature.Streams: 1}}
		},
		BrokerID:    settings.Broker().ID,
		TopicIDs:    func(context.Context) (map[protocol.TopicID]bool, error) { return nil, errors.ErrUnsupported },
		CreateTopic: func(context.Context, string) error { return errors.ErrUnsupported },
		PartitionsOf: func(_ context.Context, topic string) (int32, error) {
			internal, _ := coordinators.InternalTopic(settings.Broker(), topic)
			return internal.Partitions, nil
		},
		Logger: func(string) *slog.Logger { return slog.New(slog.NewTextHandler(log, nil)) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// logBuffer stores the log.
type logBuffer struct {
	mu   sync.Mutex
	b    strings.Builder
	grew chan struct{} // closed by the next line; nil if no test waits
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.grew != nil {
		close(l.grew)
		l.grew = nil
	}
	return l.b.Write(p)
}

// await waits until text has been logged n times. A connection's end is logged
// after the client has seen it.
func (l *logBuffer) await(t testing.TB, text string, n int) {
	t.Helper()
	limit := time.After(testWait)
	for {
		l.mu.Lock()
		log := l.b.String()
		if l.grew == nil {
			l.grew = make(chan struct{})
		}
		grew := l.grew
		l.mu.Unlock()
		if strings.Count(log, text) >= n {
			return
		}
		select {
		case <-grew:
		case <-limit:
			t.Fatalf("the log has %q less than %d times:\n%s", text, n, log)
		}
	}
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (w *world) topicConfig(topic string) *config.Topic { return w.settings.Topic(w.topics.own[topic]) }

func (w *world) dial(l *inproc.Listener) net.Conn {
	w.t.Helper()
	c, err := l.Dial(context.Background())
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

// send writes a request without waiting for the response.
func (w *world) send(c net.Conn, req kmsg.Request, version int16) {
	req.SetVersion(version)
	w.next++
	if err := protocol.WriteRequest(c, w.next, "test", req); err != nil {
		w.t.Fatal(err)
	}
}

// receive reads the response to req. It checks that the response is the same as kmsg's encoding.
func (w *world) receive(c net.Conn, req kmsg.Request) kmsg.Response {
	w.t.Helper()
	c.SetReadDeadline(time.Now().Add(testWait))
	frame, err := protocol.ReadFrame(c, 100<<20, nil)
	if err != nil {
		w.t.Fatalf("%s v%d: %v", protocol.APIKey(req.Key()), req.GetVersion(), err)
	}
	body := frame[4:]
	if req.IsFlexible() && req.Key() != int16(protocol.ApiVersions) {
		body = body[1:]
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if err := resp.ReadFrom(body); err != nil {
		w.t.Fatalf("%s v%d: %v", protocol.APIKey(req.Key()), req.GetVersion(), err)
	}
	again := resp.AppendTo(nil)
	if again == nil { // kmsg writes no long report
		again, _ = protocol.AppendResponse(nil, resp)
	}
	if !bytes.Equal(again, body) {
		w.t.Fatalf("%s v%d: the response is\n%x, but kmsg writes\n%x", protocol.APIKey(req.Key()), req.GetVersion(), body, again)
	}
	return resp
}

// call sends a request over the world's connection and returns the response.
func call[R kmsg.Response](w *world, version int16, req kmsg.Request) R {
	w.t.Helper()
	w.send(w.conn, req, version)
	return w.receive(w.conn, req).(R)
}

// update sends the broker an UpdateMetadata request, as the controller does. Brokers 1 and 2
// are alive.
func (w *world) update(version int16, states ...kmsg.UpdateMetadataRequestTopicState) {
	w.t.Helper()
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = self, 3, -1
	req.TopicStates = states
	for id := self; id <= 2; id++ {
		b := kmsg.NewUpdateMetadataRequestLiveBroker()
		b.ID, b.Rack = id, kmsg.StringPtr("rack")
		for i, name := range []string{"PLAINTEXT", "CLIENT"} {
			b.Endpoints = append(b.Endpoints, kmsg.UpdateMetadataRequestLiveBrokerEndpoint{ListenerName: name, Host: fmt.Sprintf("host%d", id), Port: 9092 + int32(i)})
		}
		req.LiveBrokers = append(req.LiveBrokers, b)
	}
	if resp := call[*kmsg.UpdateMetadataResponse](w, 8, req); resp.ErrorCode != 0 {
		w.t.Fatalf("UpdateMetadata: error code %d", resp.ErrorCode)
	}
}

// topicID returns the id of a topic in these tests.
func topicID(name string) (id protocol.TopicID) {
	copy(id[:], name+"................")
	return id
}

// lead creates a topic with the given ISR. This broker leads its partitions.
func (w *world) lead(topic string, partitions int32, epoch int32, isr ...int32) {
	w.t.Helper()
	if isr == nil {
		isr = []int32{self}
	}
	w.assign(topic, partitions, self, epoch, isr)
}

// assign sends the broker the state of a topic, as the controller does.
func (w *world) assign(topic string, partitions, leader, epoch int32, replicas []int32) {
	w.t.Helper()
	w.update(8, w.assignRoles(topic, partitions, leader, epoch, replicas))
}

// assignRoles sends only the roles, and returns the metadata that would follow.
func (w *world) assignRoles(topic string, partitions, leader, epoch int32, replicas []int32) kmsg.UpdateMetadataRequestTopicState {
	w.t.Helper()
	roles := kmsg.NewPtrLeaderAndISRRequest()
	roles.ControllerID, roles.ControllerEpoch, roles.BrokerEpoch = self, 3, 30
	role := kmsg.NewLeaderAndISRRequestTopicState()
	role.Topic, role.TopicID = topic, topicID(topic)
	state := kmsg.NewUpdateMetadataRequestTopicState()
	state.Topic, state.TopicID = topic, topicID(topic)
	for i := range partitions {
		role.PartitionStates = append(role.PartitionStates, kmsg.LeaderAndISRRequestTopicPartition{
			Partition: i, ControllerEpoch: 3, Leader: leader, LeaderEpoch: epoch, ISR: replicas, Replicas: replicas, ZKVersion: epoch, IsNew: epoch == 0})
		state.PartitionStates = append(state.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{
			Partition: i, ControllerEpoch: 3, Leader: leader, LeaderEpoch: epoch, ISR: replicas, Replicas: replicas, ZKVersion: epoch})
	}
	roles.TopicStates = append(roles.TopicStates, role)
	if slices.Contains(replicas, self) {
		resp := call[*kmsg.LeaderAndISRResponse](w, 7, roles)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					w.t.Fatalf("LeaderAndIsr of %s-%d: error code %d", topic, p.Partition, p.ErrorCode)
				}
			}
		}
	}
	return state
}

// batch returns a batch of n records with values of the given size.
func batch(n, size int) []byte {
	b := record.NewBuilder()
	for i := range n {
		b.Append(1700000000000+int64(i), []byte{byte(i)}, bytes.Repeat([]byte{'v'}, size))
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

func produceOne(topic string, partition int32, acks int16, records []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = acks, 1000
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: topicID(topic), Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}}}
	return req
}

func (w *world) produce(topic string, partition int32, records []byte) int64 {
	w.t.Helper()
	p := call[*kmsg.ProduceResponse](w, 9, produceOne(topic, partition, 1, records)).Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		w.t.Fatalf("Produce: error code %d", p.ErrorCode)
	}
	return p.BaseOffset
}

// expectClosed fails unless the broker closes the connection.
func (w *world) expectClosed(c net.Conn) {
	w.t.Helper()
	c.SetReadDeadline(time.Now().Add(testWait))
	if n, err := c.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		w.t.Fatalf("read %d bytes, error %v; want a closed connection", n, err)
	}
}

// fakeBrokerConfigs accepts every change.
type fakeBrokerConfigs struct{}

func (fakeBrokerConfigs) Alter(context.Context, bool, []dynconfig.Op, bool) error { return nil }
func (fakeBrokerConfigs) IncrementalAlter(context.Context, bool, []dynconfig.Op, bool) error {
	return nil
}

// fakeQuotas has one quota, and accepts every change.
type fakeQuotas struct{}

func (fakeQuotas) Describe(context.Context, *dynconfig.QuotaFilter) ([]dynconfig.EntityQuotas, error) {
	return []dynconfig.EntityQuotas{{
		Entity: []zkmeta.EntityPart{{Type: zkmeta.UserEntities, Name: "alice"}, {Type: zkmeta.ClientEntities, Default: true}},
		Quotas: []dynconfig.QuotaValue{{Name: "producer_byte_rate", Value: 5}},
	}}, nil
}

func (fakeQuotas) Alter(context.Context, []zkmeta.EntityPart, []dynconfig.QuotaOp, bool) error {
	return nil
}

// fakeTopics creates topics at once.
type fakeTopics struct {
	w       *world
	own     map[string]map[string]string
	err     error // returned by every method
	created []topics.CreateRequest
	deleted []string
	grown   []topics.CreatePartitionsRequest
	ops     map[string][]topics.ConfigOp
	auto    []string
	reads   [][]string // the topics of each call of Configs
}

func (f *fakeTopics) Create(_ context.Context, requests []topics.CreateRequest, _ time.Duration, _ bool) []topics.CreateResult {
	var out []topics.CreateResult
	for _, r := range requests {
		f.created = append(f.created, r)
		out = append(out, topics.CreateResult{Name: r.Name, ID: topicID(r.Name), Partitions: 1, ReplicationFactor: 1, Configs: map[string]string{"retention.ms": "7"}, Err: f.err})
	}
	return out
}

func (f *fakeTopics) AutoCreate(_ context.Context, name string) error {
	f.auto = append(f.auto, name)
	return f.err
}

func (f *fakeTopics) Delete(_ context.Context, names []string, _ time.Duration) []error {
	f.deleted = append(f.deleted, names...)
	return f.each(len(names))
}

func (f *fakeTopics) CheckTrim(_ context.Context, names []string) []error {
	return make([]error, len(names))
}

func (f *fakeTopics) CreatePartitions(_ context.Context, requests []topics.CreatePartitionsRequest, _ time.Duration, _ bool) []error {
	f.grown = append(f.grown, requests...)
	return f.each(len(requests))
}

func (f *fakeTopics) each(n int) []error {
	errs := make([]error, n)
	for i := range errs {
		errs[i] = f.err
	}
	return errs
}

func (f *fakeTopics) Configs(_ context.Context, topics []string) ([]zkmeta.ConfigEntry, error) {
	f.reads = append(f.reads, topics)
	entries := make([]zkmeta.ConfigEntry, len(topics))
	for i, topic := range topics {
		entries[i] = zkmeta.ConfigEntry{Entity: zkmeta.TopicConfig(topic), Values: f.own[topic]}
	}
	return entries, f.err
}

func (f *fakeTopics) AlterConfigs(_ context.Context, topic string, values []topics.ConfigOp, _ topics.RelayRights, validateOnly bool) error {
	return f.note("replace "+topic, values, validateOnly)
}

func (f *fakeTopics) IncrementalAlterConfigs(_ context.Context, topic string, ops []topics.ConfigOp, _ topics.RelayRights, validateOnly bool) error {
	return f.note("change "+topic, ops, validateOnly)
}

func (f *fakeTopics) note(what string, ops []topics.ConfigOp, validateOnly bool) error {
	if validateOnly {
		what = "validate: " + what
	}
	if f.ops == nil {
		f.ops = map[string][]topics.ConfigOp{}
	}
	f.ops[what] = ops
	return f.err
}

type fakeController struct {
	active bool
	err    error

	changes  []controller.ISRChange // the last request
	altered  []controller.ISRResult
	shutdown [2]int64 // broker id and epoch of the last request
	led      []protocol.TopicPartition
	unclean  bool
	moves    []controller.Reassignment                                   // the last request
	elect    func([]protocol.TopicPartition) []controller.ElectionResult // if nil, elections fail
}

func (f *fakeController) AlterPartition(_ context.Context, _ int32, _ int64, changes []controller.ISRChange) ([]controller.ISRResult, error) {
	f.changes = changes
	if f.altered == nil {
		return make([]controller.ISRResult, len(changes)), f.err
	}
	return f.altered, f.err
}

func (f *fakeController) ControlledShutdown(_ context.Context, broker int32, epoch int64) ([]protocol.TopicPartition, error) {
	f.shutdown = [2]int64{int64(broker), epoch}
	return f.led, f.err
}

func (f *fakeController) ElectLeaders(_ context.Context, unclean bool, tps []protocol.TopicPartition) ([]controller.ElectionResult, error) {
	f.unclean = unclean
	if f.err != nil {
		return nil, f.err
	}
	if f.elect != nil {
		return f.elect(tps), nil
	}
	results := make([]controller.ElectionResult, len(tps))
	for i := range results {
		results[i].Err = fmt.Errorf("none.: %w", kerr.EligibleLeadersNotAvailable)
	}
	return results, nil
}

func (f *fakeController) Active() (int32, bool) { return 3, f.active }

func (f *fakeController) AllocateProducerIDs(_ context.Context, _ int32, epoch int64) (int64, int32, error) {
	if epoch != 30 {
		return 0, 0, fmt.Errorf("broker epoch %d: %w", epoch, kerr.StaleBrokerEpoch)
	}
	return 5000, 1000, f.err
}

type fakeIDs struct{ last int64 }

func (f *fakeIDs) Next(context.Context) (int64, error) {
	f.last++
	return f.last, nil
}

func (w *world) features() feature.Finalized {
	if f := w.finalized.Load(); f != nil {
		return *f
	}
	return feature.Finalized{Epoch: 5}
}
