package state

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var topicT = protocol.TopicID{1}

func keyOf(partition int32) Key { return Key{"g", topicT, partition} }

// lab is two brokers, 0 and 1. They have one log with one partition, and broker 1 leads topic t.
type lab struct {
	t       testing.TB
	log     *coordinatortest.Log
	view    *cluster.View
	clients [2]*Client
	leader  int32 // of the log
	epoch   int32

	inZooKeeper sync.Map // topic ids
	sent        atomic.Int32
	lose        atomic.Int32 // so many responses
	createErr   atomic.Pointer[error]
}

// replicated is a log whose loads need not wait for replicas.
type replicated struct{ *coordinatortest.Log }

func (replicated) NotifyCommitted(_, _ int32, done func(error)) { done(nil) }

// bubble runs a test in which broker 0 coordinates, and the clock is not real.
func bubble(t *testing.T, test func(*lab), change ...func(*Settings)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, change...)
		l.lead(0)
		synctest.Wait()
		test(l)
	})
}

func newLab(t testing.TB, change ...func(*Settings)) *lab {
	l := &lab{t: t, log: coordinatortest.New(), view: cluster.NewView()}
	l.setTopic("t", topicT, 100, 1)
	l.inZooKeeper.Store(topicT, true)
	settings := SettingsOf(groupconfig.DefaultBroker().State, 64<<20)
	for _, f := range change {
		f(&settings)
	}
	for id := range l.clients {
		c, err := New(Config{
			Settings:     settings,
			PartitionsOf: func(context.Context, string) (int32, error) { return 1, nil },
			TopicIDs: func(context.Context) (map[protocol.TopicID]bool, error) {
				_, has := l.inZooKeeper.Load(topicT)
				return map[protocol.TopicID]bool{topicT: has}, nil
			},
		}, replicated{l.log}, l.view)
		if err == nil {
			err = c.Start(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		l.clients[id] = NewClient(ClientConfig{BrokerID: int32(id), View: l.view, Sender: l, CreateTopic: l.createTopic, Timeout: 30 * time.Second}, c)
		t.Cleanup(func() { l.clients[id].Stop(); c.Stop() })
	}
	return l
}

func (l *lab) setTopic(name string, id protocol.TopicID, partitions, leader int32) {
	t := cluster.TopicUpdate{Name: name, ID: id}
	for n := range partitions {
		t.Partitions = append(t.Partitions, cluster.Partition{ID: n, Leader: leader})
	}
	l.view.Apply(cluster.Update{Topics: []cluster.TopicUpdate{t}})
}

func (l *lab) createTopic(context.Context) error {
	if err := l.createErr.Load(); err != nil {
		return *err
	}
	l.lead(0)
	return nil
}

// lead makes a broker load the log.
func (l *lab) lead(broker int32) {
	l.leader, l.epoch = broker, l.epoch+1
	l.log.Lead(0, l.epoch)
	role := coordinator.RoleChange{Partition: protocol.TopicPartition{Topic: protocol.ShareGroupStateTopic}, Epoch: l.epoch}
	for _, c := range l.clients {
		c.local.RoleChanged(role)
	}
	role.Leader = true
	l.clients[broker].local.RoleChanged(role)
	l.setTopic(protocol.ShareGroupStateTopic, protocol.TopicID{9}, 1, broker)
}

func (l *lab) failOver() { l.lead(1 - l.leader) }

// Send passes a request and its response through their encodings.
func (l *lab) Send(ctx context.Context, to peer.Target, req kmsg.Request) (kmsg.Response, error) {
	l.sent.Add(1)
	req.SetVersion(req.MaxVersion())
	received := kmsg.RequestForKey(req.Key())
	received.SetVersion(req.GetVersion())
	if err := received.ReadFrom(req.AppendTo(nil)); err != nil {
		return nil, err
	}
	var results []Result
	var waiting []chan Result
	for _, r := range DecodeRequest(received) {
		result := make(chan Result, 1)
		r.Respond, waiting = func(r Result) { result <- r }, append(waiting, result)
		l.clients[to.Broker].Serve(r)
	}
	for _, result := range waiting {
		select {
		case r := <-result:
			results = append(results, r)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if l.lose.Add(-1) >= 0 {
		return nil, peer.ErrDisconnected
	}
	resp := req.ResponseKind()
	return resp, resp.ReadFrom(EncodeResponse(received, results, func(err error) (int16, *string) {
		if known := (*kerr.Error)(nil); errors.As(err, &known) {
			return known.Code, new(err.Error())
		}
		return 0, nil
	}).AppendTo(nil))
}

// wait returns the result of an asynchronous call.
func wait(call func(done func(error))) error { return <-begin(call) }

func begin(call func(done func(error))) <-chan error {
	result := make(chan error, 1)
	call(func(err error) { result <- err })
	return result
}

func (l *lab) is(what string, err, want error) {
	l.t.Helper()
	if !errors.Is(err, want) {
		l.t.Fatalf("%s: error %v, want %v", what, err, want)
	}
}

func read(c *Client, key Key, leaderEpoch int32) (s State, err error) {
	err = wait(func(done func(error)) { c.Read(key, leaderEpoch, func(got State, err error) { s = got; done(err) }) })
	return s, err
}

// open initializes a key with state epoch 1, and reads it with leader epoch 1.
func (l *lab) open(c *Client, key Key) {
	l.t.Helper()
	l.is("initialize", wait(func(done func(error)) { c.Initialize(key, 1, NoOffset, done) }), nil)
	l.expect(c, key, "-1:")
}

func withoutFull(done func(error)) func(bool, error) {
	return func(_ bool, err error) { done(err) }
}

func beginWrite(c *Client, key Key, start int64, batches ...Batch) <-chan error {
	return begin(func(done func(error)) { c.Write(key, Update{1, 1, start, batches}, withoutFull(done)) })
}

func (l *lab) write(c *Client, key Key, start int64, batches ...Batch) {
	l.t.Helper()
	l.is("write", <-beginWrite(c, key, start, batches...), nil)
}

// expect reads a state with leader epoch 1. want is like "5: 7-8/2×1", with state 2 and count 1.
func (l *lab) expect(c *Client, key Key, want string) {
	l.t.Helper()
	s, err := read(c, key, 1)
	l.is("read", err, nil)
	var got strings.Builder
	fmt.Fprintf(&got, "%d:", s.StartOffset)
	for _, b := range s.Batches {
		fmt.Fprintf(&got, " %d-%d/%d×%d", b.First, b.Last, b.State, b.Count)
	}
	if got.String() != want {
		l.t.Fatalf("the state is %q, want %q", got.String(), want)
	}
}

func accepted(first, last int64) Batch {
	return Batch{First: first, Last: last, State: Acknowledged, Count: 1}
}

func (l *lab) bounds() (start, end int64) {
	start, end, _ = l.log.Bounds(0)
	return start, end
}
