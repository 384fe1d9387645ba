package share

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/tiering/reader"
	"github.com/gracchus-mq/gracchus/tiering/reader/readertest"
)

var (
	jobsID = protocol.TopicID{1}
	jobs0  = PartitionID{jobsID, 0}
	jobs1  = PartitionID{jobsID, 1}
)

// fixture is a Manager on real logs in memory, in a bubble of testing/synctest. Broker 1 leads both
// partitions of the topic jobs. The group is g, and starts at the earliest offset.
type fixture struct {
	testing.TB
	m        *Manager
	view     *cluster.View
	replicas *replica.Replicas
	store    *fakeStore
	tier     *readertest.Tier
	settings atomic.Pointer[groupconfig.Settings]
	group    atomic.Pointer[sharestatus.Group]
	peer     fakePeer
	epoch    int32
	workers  uint64
	draining chan struct{}

	onSettings atomic.Pointer[func()] // runs whenever the Manager reads the settings

	mu         sync.Mutex
	logs       bytes.Buffer
	letters    []string // each is its value and its headers
	lettersErr error
	maxLetters int // the size of the largest batch of letters
}

func bubble(t *testing.T, test func(f *fixture)) {
	defer pools.Empty()
	synctest.Test(t, func(t *testing.T) { test(newFixture(t)) })
}

func newFixture(t testing.TB) *fixture { return newFixtureOn(t, nil) }

// newFixtureOn makes the topic tiered, unless tier is nil.
func newFixtureOn(t testing.TB, tier *readertest.Tier) *fixture {
	overrides := map[string]string{"segment.bytes": "65536"}
	var remoteReader replica.RemoteReader
	if tier != nil {
		r := reader.New(reader.Config{Store: tier.Store, Catalog: tier, Settings: readertest.Settings,
			Limits: reader.Limits{MemoryBytes: 64 << 20, Downloads: 128, Processors: 1}})
		t.Cleanup(func() { r.Stop(context.Background()) })
		overrides, remoteReader = readertest.Topic(65536), r
		overrides["local.retention.bytes"] = "0"
	}
	f := &fixture{TB: t, tier: tier, view: cluster.NewView(), store: &fakeStore{states: map[state.Key]*fakeState{}}, maxLetters: 1 << 20, draining: make(chan struct{})}
	f.settings.Store(groupconfig.Default())
	f.set(func(q *queue.Rules) { q.OffsetReset.Earliest = true })
	settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "embedded", "broker.id": "1", "log.dirs": "/data"})
	f.must(err)
	topicConfig := func(string) *config.Topic { return settings.Topic(overrides) }
	logs, err := storage.Open(storage.Config{Storage: config.Storage{Dirs: []string{"/data"}}, VerifyTransactions: func() bool { return false }},
		vfstest.NewMem(), commitlog.NewFileCache(100), nil)
	f.must(err)
	ctx := context.Background()
	f.must(errors.Join(logs.Identify(1, "cluster"), logs.Load(ctx, topicConfig)))
	f.replicas, err = replica.New(replica.Config{BrokerID: 1, RemoteReader: remoteReader, TopicConfig: func(_ context.Context, topic string) (*config.Topic, error) {
		return topicConfig(topic), nil
	}}, logs, f.view)
	f.must(err)
	f.must(errors.Join(logs.Start(ctx), f.replicas.Start(ctx)))
	f.m, err = New(Config{
		MaxClaims: 10_000, Decoders: 4, LetterWriters: 8,
		MaxSessions: 2000, MemoryBytes: 16 << 20, View: f.view, Replicas: f.replicas, Store: f.store,
		BrokerID: 1, GroupsWith: f.groupsWith, DescribeGroups: f.describeGroups, SendClaim: f.peer.send,
		Settings:       f.groupSettings,
		PrepareLetters: func(context.Context, string, string) error { return nil }, Produce: f.takeLetters,
		Logger: slog.New(slog.NewTextHandler(f, nil)),
	})
	f.must(err)
	t.Cleanup(func() { f.must(errors.Join(f.m.Stop(ctx), f.replicas.Stop(ctx), logs.Stop(ctx))) })
	f.view.Apply(cluster.Update{Topics: []cluster.TopicUpdate{{Name: "dlq.jobs", ID: protocol.TopicID{2}, Partitions: []cluster.Partition{{Leader: 2}}}}})
	f.applyRoles(1)
	for _, id := range []PartitionID{jobs0, jobs1} {
		f.store.Replace(state.Key{Group: "g", TopicID: jobsID, Partition: id.Partition}, 1, state.NoOffset, f.must)
	}
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// Write takes the log lines.
func (f *fixture) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.logs.Write(line)
}

func (f *fixture) wantLog(part string, times int) {
	f.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if n := strings.Count(f.logs.String(), part); n != times {
		f.Errorf("the log has %q %d times, want %d:\n%s", part, n, times, &f.logs)
	}
}

func (f *fixture) groupSettings(string) *groupconfig.Settings {
	if hook := f.onSettings.Load(); hook != nil {
		(*hook)()
	}
	return f.settings.Load()
}

func (f *fixture) set(change func(*queue.Rules)) {
	s := *f.settings.Load()
	change(&s.Queue)
	f.settings.Store(&s)
}

// elect makes a broker the leader of both partitions in a new epoch, and waits for the consequences.
func (f *fixture) elect(leader int32) {
	f.Helper()
	f.applyRoles(leader)
	synctest.Wait()
}

func (f *fixture) applyRoles(leader int32) {
	f.Helper()
	f.epoch++
	var roles []replica.RoleChange
	topic := cluster.TopicUpdate{Name: "jobs", ID: jobsID}
	for i := range int32(2) {
		roles = append(roles, replica.RoleChange{Partition: protocol.TopicPartition{Topic: "jobs", Partition: i}, TopicID: jobsID,
			Leader: leader, LeaderEpoch: f.epoch, PartitionEpoch: f.epoch, Replicas: []int32{1, 2}, ISR: []int32{leader}, IsNew: true})
		topic.Partitions = append(topic.Partitions, cluster.Partition{ID: i, Leader: leader, LeaderEpoch: f.epoch})
	}
	f.view.Apply(cluster.Update{Brokers: []cluster.Broker{{ID: 1}, {ID: 2}}, Topics: []cluster.TopicUpdate{topic}})
	errs, err := f.replicas.Roles.Apply(context.Background(), 1, roles)
	f.must(errors.Join(append(errs, err)...))
}

func (f *fixture) partition(id PartitionID) *replica.Partition {
	p, _, err := f.replicas.ByTopicID(id.Topic, id.Partition)
	f.must(err)
	return p
}

func (f *fixture) log() *commitlog.Log {
	log, err := f.partition(jobs0).Log()
	f.must(err)
	return log
}

// build returns a batch of n records. Each value is v and a number, padded to size bytes.
func (f *fixture) build(b *record.Builder, n, size int, headers ...record.Header) record.Batch {
	for i := range n {
		b.Append(time.Now().UnixMilli(), nil, fmt.Appendf(nil, "v%-*d", max(size-1, 0), i), headers...)
	}
	batch, err := b.Build()
	f.must(err)
	return batch
}

func (f *fixture) appendTo(id PartitionID, b record.Batch) {
	f.Helper()
	_, err := f.partition(id).Append(b, replica.AppendRequest{Origin: record.Client, ProduceVersion: 9, Acks: replica.AcksLeader})
	f.must(err)
}

// produce appends batches with these numbers of records to partition 0.
func (f *fixture) produce(batches ...int) {
	f.Helper()
	for _, n := range batches {
		f.appendTo(jobs0, f.build(record.NewBuilder(), n, 0))
	}
}

// appendAsFollower appends entries to partition 0 as they are.
func (f *fixture) appendAsFollower(entries ...[]byte) {
	f.Helper()
	for _, e := range entries {
		_, err := f.log().AppendAsFollower(e, f.epoch)
		f.must(err)
	}
	f.elect(1) // moves the high watermark
}

func (f *fixture) takeLetters(_ context.Context, _ protocol.TopicPartition, batch []byte, _ bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(batch) > f.maxLetters {
		return kerr.MessageTooLarge
	}
	for r, err := range record.Batch(batch).Records(0) {
		if err = errors.Join(err, f.lettersErr); err != nil {
			return err
		}
		text := strings.TrimSpace(string(r.Value))
		for h := range r.Headers() {
			text += fmt.Sprintf(" %s=%s", strings.TrimPrefix(string(h.Key), sharestatus.HeaderPrefix), h.Value)
		}
		f.letters = append(f.letters, text)
	}
	return nil
}

// wantLetters checks the letters since the last call. Each must contain its text.
func (f *fixture) wantLetters(want ...string) {
	f.Helper()
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.EqualFunc(f.letters, want, strings.Contains) {
		f.Fatalf("the letters are %q, want %q", f.letters, want)
	}
	f.letters = nil
}

func (f *fixture) status() sharestatus.Partition {
	synctest.Wait()
	return f.m.Status("g")[0]
}

func (f *fixture) wantStoredStart(want int64) {
	f.Helper()
	synctest.Wait()
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if got := f.store.states[state.Key{Group: "g", TopicID: jobsID}].start; got != want {
		f.Fatalf("the stored start offset is %d, want %d", got, want)
	}
}

// worker is a member with a connection of its own.
type worker struct {
	f          *fixture
	id         string
	epoch      int32
	connection Connection
	disconnect context.CancelFunc
	keptOpen   *atomic.Bool
	partitions []PartitionID
	limits     Limits
	mayRead    func(string) bool
}

func (f *fixture) worker() *worker {
	w := &worker{f: f, keptOpen: new(atomic.Bool),
		partitions: []PartitionID{jobs0}, limits: Limits{MaxWait: 100 * time.Millisecond, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500}}
	w.connect()
	w.id = "m" + strconv.Itoa(int(f.workers))
	return w
}

// connect gives the worker a new connection.
func (w *worker) connect() {
	w.f.workers++
	ctx, cancel := context.WithCancel(context.Background())
	w.connection = Connection{w.f.workers, ctx, w.f.draining, func() { w.keptOpen.Store(true) }, ""}
	w.disconnect = cancel
}

// send starts a request in the worker's session.
func (w *worker) send(req Request) <-chan Response {
	req.Group, req.Member, req.Epoch, req.Connection, req.MayRead = "g", w.id, w.epoch, w.connection, w.mayRead
	w.epoch++
	result := make(chan Response, 1)
	call := w.f.m.Handle(&req)
	if resp, ok := call.Response(); ok {
		result <- resp
	} else {
		call.Start(func(resp Response) { result <- resp }, func(f func()) func() { return f })
	}
	return result
}

// begin starts a fetch. The acknowledgements are for the first partition.
func (w *worker) begin(acks ...Ack) <-chan Response {
	req := Request{Fetch: true, Limits: w.limits}
	for _, id := range w.partitions {
		req.Partitions = append(req.Partitions, PartitionRequest{PartitionID: id, Acks: acks})
		acks = nil
	}
	return w.send(req)
}

// fetch fetches, and compares the response with what describe makes of it.
func (w *worker) fetch(want string, acks ...Ack) {
	w.f.Helper()
	w.f.want(<-w.begin(acks...), want)
}

// ack acknowledges records of partition 0.
func (w *worker) ack(want string, acks ...Ack) {
	w.f.Helper()
	w.f.want(<-w.send(Request{Renew: true, Partitions: []PartitionRequest{{PartitionID: jobs0, Acks: acks}}}), want)
}

func ack(first, last int64, types ...byte) Ack {
	return Ack{Range: Range{First: first, Last: last}, Types: types}
}

func (f *fixture) want(resp Response, want string) {
	f.Helper()
	if got := f.describe(resp); got != want {
		f.Fatalf("the response is %q, want %q", got, want)
	}
}

// describe returns the errors and deliveries of a response, like "0-9×1". It checks that the records are
// whole batches, that each delivered offset is in one, and that the first and the last one are needed.
func (f *fixture) describe(resp Response) string {
	f.Helper()
	var parts []string
	name := func(prefix string, err error) {
		if known, ok := errors.AsType[*kerr.Error](err); ok {
			parts = append(parts, prefix+known.Message)
		} else if err != nil {
			f.Fatalf("an error without a code: %v", err)
		}
	}
	name("", resp.Err)
	for _, r := range resp.Results {
		name("", r.Err)
		name("ack:", r.AckErr)
		var ends []int64
		for _, part := range r.Records {
			data, err := part.batches()
			for f.must(err); len(data) > 0; {
				var entry record.Batch
				entry, data, err = record.NextEntry(data)
				f.must(err)
				ends = append(ends, record.EntryEnd(entry))
			}
		}
		r.Release()
		for _, d := range r.Deliveries {
			parts = append(parts, fmt.Sprintf("%d-%d×%d", d.First, d.Last, d.Count))
		}
		if n := len(r.Deliveries); n > 0 != (len(ends) > 0) || n > 0 && (ends[0] <= r.Deliveries[0].First || ends[len(ends)-1] <= r.Deliveries[n-1].Last ||
			len(ends) > 1 && ends[len(ends)-2] > r.Deliveries[n-1].Last || len(slices.Compact(slices.Sorted(slices.Values(ends)))) != len(ends)) {
			f.Fatalf("the batches end at %v, and do not match the deliveries %v", ends, r.Deliveries)
		}
	}
	return strings.Join(parts, " ")
}

// fakeStore is a share coordinator that calls back at once.
type fakeStore struct {
	mu     sync.Mutex
	states map[state.Key]*fakeState
	err    error // of all reads and writes
	writes int

	checkTakes time.Duration
	readTakes  map[protocol.TopicID]time.Duration
}

type fakeState struct {
	stateEpoch, leaderEpoch int32
	start                   int64
	offsets                 map[int64]state.Batch
}

func (s *fakeStore) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

func (s *fakeStore) with(key state.Key, stateEpoch, leaderEpoch int32, do func(*fakeState)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch st := s.states[key]; {
	case s.err != nil:
		return s.err
	case st == nil:
		return state.ErrNotInitialized
	case leaderEpoch < st.leaderEpoch:
		return kerr.FencedLeaderEpoch
	case stateEpoch != -1 && stateEpoch != st.stateEpoch:
		return kerr.FencedStateEpoch
	default:
		st.leaderEpoch = leaderEpoch
		do(st)
		return nil
	}
}

func (s *fakeStore) Read(key state.Key, leaderEpoch int32, done func(state.State, error)) {
	var result state.State
	err := s.with(key, -1, leaderEpoch, func(st *fakeState) {
		result = state.State{StateEpoch: st.stateEpoch, StartOffset: st.start}
		for _, offset := range slices.Sorted(maps.Keys(st.offsets)) {
			if offset >= st.start {
				result.Batches = append(result.Batches, st.offsets[offset])
			}
		}
	})
	if takes := s.readTakes[key.TopicID]; takes > 0 {
		time.AfterFunc(takes, func() { done(result, err) })
		return
	}
	done(result, err)
}

func (s *fakeStore) ReadSummary(key state.Key, done func(state.Summary, error)) {
	s.mu.Lock()
	summary, err := state.Summary{StartOffset: s.states[key].start}, s.err
	s.mu.Unlock()
	done(summary, err)
}

func (s *fakeStore) Write(key state.Key, u state.Update, done func(bool, error)) {
	done(false, s.with(key, u.StateEpoch, u.LeaderEpoch, func(st *fakeState) {
		s.writes++
		st.start = max(st.start, u.StartOffset)
		for _, b := range u.Batches {
			for offset := b.First; offset <= b.Last; offset++ {
				st.offsets[offset] = state.Batch{First: offset, Last: offset, State: b.State, Count: b.Count}
			}
		}
	}))
}

func (s *fakeStore) Check(key state.Key, stateEpoch, leaderEpoch int32, done func(bool, error)) {
	err := s.with(key, stateEpoch, leaderEpoch, func(*fakeState) {})
	if s.checkTakes == 0 {
		done(false, err)
		return
	}
	time.AfterFunc(s.checkTakes, func() { done(false, err) })
}

func (s *fakeStore) Replace(key state.Key, stateEpoch int32, start int64, done func(error)) {
	s.mu.Lock()
	if stateEpoch == sameStateEpoch {
		stateEpoch = s.states[key].stateEpoch
	}
	s.states[key] = &fakeState{stateEpoch: stateEpoch, start: start, offsets: map[int64]state.Batch{}}
	s.mu.Unlock()
	done(nil)
}

// batches returns the batches of a part, as a response would have them.
func (p *Part) batches() ([]byte, error) { return p.Range.AppendTo(append([]byte(nil), p.Data...)) }
