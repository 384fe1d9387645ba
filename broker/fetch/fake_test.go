package fetch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakePartition has records of one byte each: offset n is readable when the high
// watermark is above n.
type fakePartition struct {
	mu       sync.Mutex
	hw       int64
	lso      int64
	logStart int64
	err      error
	diverge  bool
	watches  map[watch]int
	reads    int
	news     int    // reads that said something new
	batch    int    // records come only in so many at a time; 0 as 1
	onWatch  func() // runs before a watch begins
	work     func() // if set, it runs before each read and before a watch ends

	preferred       int32 // the replica that consumers should read from; 0: this one
	awaitsCommits   bool
	positionDiffers bool
	throttled       bool             // followers get no records
	pending         *replica.Pending // if set, the records are in tiered storage

	log *commitlog.Log // if set, the records come from its files
}

type watch struct {
	w       replica.Watcher
	token   uint32
	awaited replica.Changes
}

func (p *fakePartition) Read(r replica.ReadRequest) (replica.ReadResult, error) {
	if p.work != nil {
		p.work()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reads++
	if r.Follower.New {
		p.news++
	}
	if p.err != nil {
		return replica.ReadResult{}, p.err
	}
	res := replica.ReadResult{HighWatermark: p.hw, LastStableOffset: p.lso, LogStart: p.logStart, End: p.hw, Diverging: replica.Divergence{Epoch: -1}, Preferred: replica.NoReplica}
	res.AwaitsHighWatermark = p.awaitsCommits
	res.PositionDiffers = p.positionDiffers && !r.Follower.New
	if p.preferred > 0 {
		res.Preferred, res.End = p.preferred, 0
		return res, nil
	}
	if r.ReadCommitted {
		res.End = p.lso
		res.Aborted = []commitlog.AbortedTxn{}
	}
	if p.diverge {
		res.Diverging = replica.Divergence{Epoch: 1, EndOffset: 7}
		return res, nil
	}
	if p.throttled && res.End > r.Offset {
		res.Throttled = true
		return res, nil
	}
	if p.pending != nil {
		res.Pending = p.pending
		return res, nil
	}
	if p.log != nil {
		var err error
		res.Range, err = p.log.Reader.Read(r.Offset, r.MaxBytes, res.End, r.MinOne)
		return res, err
	}
	n := int(min(res.End-r.Offset, int64(r.MaxBytes)))
	if n < max(p.batch, 1) && res.End > r.Offset {
		n = 0
		if r.MinOne {
			n = max(p.batch, 1)
		}
	}
	res.Range.Len = max(n, 0)
	return res, nil
}

func (p *fakePartition) Continues(commitlog.Range, int64) bool { return false }
func (p *fakePartition) NoteMiss(int64, string)                {}
func (p *fakePartition) CountSent(int, int32)                  {}

func (p *fakePartition) Watch(w replica.Watcher, token uint32, awaited replica.Changes) {
	if f := p.onWatch; f != nil {
		p.onWatch = nil
		f()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	k := watch{w, token, awaited}
	if p.watches == nil {
		p.watches = map[watch]int{}
	}
	p.watches[k]++
}

func (p *fakePartition) Unwatch(w replica.Watcher, token uint32) {
	if p.work != nil {
		p.work()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for k := range p.watches {
		if k.w != w || k.token != token {
			continue
		}
		if p.watches[k]--; p.watches[k] <= 0 {
			delete(p.watches, k)
		}
		return
	}
}

func (p *fakePartition) change(f func()) { p.changeOf(replica.Appends|replica.Commits, f) }

// changeOf makes a change of some kind.
func (p *fakePartition) changeOf(what replica.Changes, f func()) {
	p.mu.Lock()
	f()
	told := maps.Clone(p.watches)
	p.mu.Unlock()
	for k := range told {
		if resume := k.w.Changed(k.token, k.awaited&what != 0); resume != nil {
			resume()
		}
	}
}

func (p *fakePartition) append(n int64) {
	p.change(func() { p.hw += n; p.lso += n })
}

// fakeCluster is a set of fake partitions.
type fakeCluster struct {
	partitions map[string][]*fakePartition
	ids        map[protocol.TopicID]string

	mu      sync.Mutex // of lookup
	lookups int
}

func newCluster(topics map[string]int) *fakeCluster {
	c := &fakeCluster{partitions: map[string][]*fakePartition{}, ids: map[protocol.TopicID]string{}}
	for name, n := range topics {
		for range n {
			c.partitions[name] = append(c.partitions[name], &fakePartition{})
		}
		c.ids[topicID(name)] = name
	}
	return c
}

func topicID(name string) (id protocol.TopicID) {
	copy(id[:], name)
	return id
}

func (c *fakeCluster) lookup(k Key, byID bool) (string, partition, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lookups++
	name := k.Topic
	if byID {
		var ok bool
		if name, ok = c.ids[k.ID]; !ok {
			return "", nil, kerr.UnknownTopicID
		}
	}
	ps := c.partitions[name]
	if int(k.Partition) >= len(ps) {
		return name, nil, kerr.UnknownTopicOrPartition
	}
	return name, ps[k.Partition], nil
}

// manager returns a Manager with plenty of memory, unless edits take it.
func (c *fakeCluster) manager(t testing.TB, slots int, edits ...func(*Config)) *Manager {
	const plenty = 1 << 30
	cfg := Config{
		ClientSessions: slots, ClientSessionBytes: plenty, FollowerSessionBytes: plenty, WaitingBytes: plenty, LightWaitBytes: plenty, WorkSlots: 2,
	}
	for _, edit := range edits {
		edit(&cfg)
	}
	m, err := newManager(cfg, c.lookup)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// counts returns the number of reads so far, and of watches.
func (c *fakeCluster) counts() (reads, watches int) {
	for _, partitions := range c.partitions {
		for _, p := range partitions {
			p.mu.Lock()
			reads, watches = reads+p.reads, watches+len(p.watches)
			p.mu.Unlock()
		}
	}
	return reads, watches
}

// expectNothingLeft checks that no watch is left, and no budget is in use. It needs a synctest bubble.
func (c *fakeCluster) expectNothingLeft(t *testing.T, m *Manager) {
	t.Helper()
	synctest.Wait() // a goroutine gives its turn back after it has delivered the response
	if _, watches := c.counts(); watches != 0 {
		t.Errorf("%d watches are left, want none", watches)
	}
	for _, u := range m.Budgets() {
		if u.Used != 0 {
			t.Errorf("%d bytes of %s are in use, want none", u.Used, u.Name)
		}
	}
}

// costOf returns the cost of a set of so many partitions of the topic t.
func costOf(partitions int) int64 {
	return setBytes + topicCost("t") + int64(partitions)*partitionBytes
}

// connect returns the context of a new connection, which ends with the test.
func connect(t testing.TB) context.Context {
	ctx, disconnect := context.WithCancel(context.Background())
	t.Cleanup(disconnect)
	return ctx
}

// fromBroker makes a request one of a registered follower.
func fromBroker(req *Request, id int32, epoch int64) *Request {
	req.Reader.ReplicaID, req.Reader.BrokerEpoch, req.UsesFollowerBudgets = id, epoch, true
	return req
}

// all returns a request for each partition of a topic, at an offset.
func all(topic string, n int, offset int64) (list []PartitionRequest) {
	for i := range n {
		list = append(list, PartitionRequest{Key{Topic: topic, Partition: int32(i)}, PartitionData{Offset: offset, LogStart: -1, MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}})
	}
	return list
}

func request(session, epoch int32, list ...PartitionRequest) *Request {
	return &Request{SessionID: session, SessionEpoch: epoch, Partitions: list, MinBytes: 1, MaxBytes: 1 << 20, Reader: Reader{ReplicaID: replica.Consumer}, Subject: acl.Unrestricted}
}

// show formats a response in short.
func show(r Response) string {
	if r.Err != nil {
		return r.Err.(*kerr.Error).Message
	}
	s := ""
	for _, p := range r.Results {
		s += fmt.Sprintf("%s-%d:%d", p.Topic, p.Partition, p.Range.Len)
		var known *kerr.Error
		if errors.As(p.Err, &known) {
			s += "!" + known.Message
		}
		s += " "
	}
	return s
}

func expect(t *testing.T, got Response, want string) {
	t.Helper()
	if s := show(got); s != want {
		t.Fatalf("got %q, want %q", s, want)
	}
}
