package group

import (
	"fmt"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// consumerHost is a coordinator of all groups, with topic a.
type consumerHost struct {
	*lab
	world *consumerWorld
}

func newConsumerHost(tb testing.TB, change ...func(*Settings)) consumerHost {
	w := newConsumerWorld()
	w.setTopic("a", 4)
	l := newLab(tb, coordinatortest.New(), append(change, func(s *Settings) { s.Env = w.environment() })...)
	tb.Cleanup(l.stop)
	l.leads(0, 1)
	l.leads(1, 1)
	l.c.AwaitLoaded(tb.Context())
	l.log.Discard = true
	return consumerHost{l, w}
}

func (h consumerHost) send(r ConsumerHeartbeatRequest) ConsumerHeartbeatResult {
	done := make(chan ConsumerHeartbeatResult, 1)
	h.c.ConsumerHeartbeat(&r, func(result ConsumerHeartbeatResult) { done <- result })
	return <-done
}

// fill makes a stable group whose members subscribe to so many topics of 100 partitions. It returns their
// next heartbeats.
func (h consumerHost) fill(group string, members, topics int) (names []string, next []ConsumerHeartbeatRequest) {
	for i := range topics {
		names = append(names, fmt.Sprint("topic-", i))
		if _, exists := h.world.view.Snapshot().Topic(names[i]); !exists {
			h.world.setTopic(names[i], 100)
		}
	}
	h.world.settings.Consumer.AssignmentInterval = time.Hour
	for i := range members {
		r := joining(fmt.Sprintf("member-%015d", i), names...)
		r.Group = group
		next = append(next, r)
	}
	for round := range 4 {
		for i := range next {
			r := &next[i]
			result := h.send(*r)
			is(h.t, "heartbeat", result.Err, nil)
			if r.Epoch, r.Topics, r.RebalanceTimeoutMS = result.Epoch, nil, -1; result.Assignment != nil {
				r.Owned = result.Assignment
			}
		}
		if round == 0 {
			h.world.settings.Consumer.AssignmentInterval = 0
		}
	}
	if d, err := h.c.DescribeConsumerGroup(group); d.State != Stable {
		h.t.Fatalf("the group is %v, error %v", d.State, err)
	}
	return names, next
}

func TestInvalidConsumerHeartbeats(t *testing.T) {
	h := newConsumerHost(t)
	type request = ConsumerHeartbeatRequest
	for what, c := range map[string]struct {
		change func(*request)
		want   error
	}{
		"no group":       {func(r *request) { r.Group = "" }, kerr.InvalidRequest},
		"no member":      {func(r *request) { r.MemberID = "" }, kerr.InvalidRequest},
		"empty instance": {func(r *request) { r.InstanceID = pointer(" ") }, kerr.InvalidRequest},
		"empty rack":     {func(r *request) { r.Rack = pointer("") }, kerr.InvalidRequest},
		"no timeout":     {func(r *request) { r.RebalanceTimeoutMS = -1 }, kerr.InvalidRequest},
		"no topics":      {func(r *request) { r.Topics = nil }, kerr.InvalidRequest},
		"null owned":     {func(r *request) { r.Owned = nil }, kerr.InvalidRequest},
		"owned":          {func(r *request) { r.Owned = make([]TopicPartitions, 1) }, kerr.InvalidRequest},
		"epoch -2":       {func(r *request) { r.Epoch = -2 }, kerr.InvalidRequest},
		"epoch -3":       {func(r *request) { r.Epoch = -3 }, kerr.InvalidRequest},
		"long id":        {func(r *request) { r.MemberID = strings.Repeat("m", 1<<15) }, kerr.InvalidRequest},
		"assignor":       {func(r *request) { r.Assignor = pointer("sticky") }, kerr.UnsupportedAssignor},
		"pattern":        {func(r *request) { r.Pattern = pointer("[") }, kerr.InvalidRegularExpression},
		"heartbeat":      {func(r *request) { r.Epoch = 1 }, kerr.UnknownMemberID},
		"leave":          {func(r *request) { r.Epoch = -1 }, kerr.GroupIDNotFound},
	} {
		r := joining("x", "a")
		c.change(&r)
		is(t, what, h.send(r).Err, c.want)
	}
	if list, _ := h.c.List(); len(list) > 0 || h.c.Stats().Bytes > 0 {
		t.Errorf("refused requests have left %v and %d bytes", list, h.c.Stats().Bytes)
	}
	r := joining("", "a")
	r.Version = 0
	if result := h.send(r); len(result.MemberID) != 22 || result.Interval != 5*time.Second {
		t.Errorf("version 0 gets %+v, want an id and the interval", result)
	}
}

func TestQuietConsumerHeartbeatCostsNothing(t *testing.T) {
	race.Skip(t, "it counts allocations")
	h := newConsumerHost(t)
	_, next := h.fill("g", 10, 1)
	h.log.Refuse(kerr.NotEnoughReplicas)
	respond := func(result ConsumerHeartbeatResult) {
		if result.Err != nil || result.Assignment != nil {
			t.Errorf("the response is %v", result.Err)
		}
	}
	if allocs := testing.AllocsPerRun(100, func() { h.c.ConsumerHeartbeat(&next[3], respond) }); allocs > 0 {
		t.Errorf("%v allocations, want none", allocs)
	}
}

// A client that joins with ever new ids fills its own group, and leaves room for the others.
func TestFloodOfJoinsLeavesRoomForOtherGroups(t *testing.T) {
	const memory = 1 << 20
	h := newConsumerHost(t, func(s *Settings) { s.MemoryBytes = memory })
	h.world.settings.Consumer.AssignmentInterval = time.Hour
	var err error
	for i := 0; err == nil; i++ {
		err = h.send(joining(fmt.Sprint(i), "a")).Err
	}
	is(t, "the last join", err, kerr.GroupMaxSizeReached)
	other := joining("x", "a")
	other.Group = "other"
	if result := h.send(other); len(result.Assignment) != 1 || h.c.Stats().Bytes > memory*6/10 {
		t.Errorf("the other group gets %+v, and all take %d bytes", result, h.c.Stats().Bytes)
	}
}

func TestConsumerMemorySize(t *testing.T) {
	race.Skip(t, "it measures memory")
	if isolate.Rerun(t) {
		return
	}
	for _, c := range []struct{ groups, members, topics int }{{1, 2000, 1}, {1, 10, 100}, {500, 1, 0}} {
		h := newConsumerHost(t)
		h.fill("first", 1, max(c.topics, 1)) // creates the topics
		h.lines.Take()
		before, counted := pools.LiveHeap(), -int64(h.c.Stats().Bytes)
		for i := range c.groups {
			if c.topics > 0 {
				h.fill(fmt.Sprint(i), c.members, c.topics)
				continue
			}
			r := joining("x", "a")
			r.Group = fmt.Sprint(i)
			h.send(r)
		}
		takes := pools.LiveHeap() - before
		counted += int64(h.c.Stats().Bytes)
		runtime.KeepAlive(h)
		if t.Logf("%+v take %d bytes, and %d are counted", c, takes, counted); counted < takes*2/3 || counted > takes*2 {
			t.Fail()
		}
	}
}

// processorTime reports the processor time of all goroutines for each iteration.
func processorTime(b *testing.B, iteration func()) {
	b.ReportAllocs()
	before := usedProcessor(b)
	for b.Loop() {
		iteration()
	}
	b.ReportMetric(float64(usedProcessor(b)-before)/float64(b.N), "cpu-ns/op")
}

// BenchmarkConsumerHeartbeat is one of 1,000 members of a stable group.
func BenchmarkConsumerHeartbeat(b *testing.B) {
	h := newConsumerHost(b)
	_, next := h.fill("g", 1000, 100)
	processorTime(b, func() { h.c.ConsumerHeartbeat(&next[500], func(ConsumerHeartbeatResult) {}) })
}

// BenchmarkOneMoreConsumer joins a group of 1,000 members on 10,000 partitions, and leaves. That is two runs
// of the assignor.
func BenchmarkOneMoreConsumer(b *testing.B) {
	h := newConsumerHost(b)
	names, next := h.fill("g", 1000, 100)
	processorTime(b, func() {
		is(b, "join", h.send(joining("one more", names...)).Err, nil)
		is(b, "leave", h.send(beating("one more", leaveEpoch)).Err, nil)
		next[0].Epoch = h.send(next[0]).Epoch
	})
}

// BenchmarkHundredConsumers goes from the first join to a stable group of 100 members on 1,000 partitions.
func BenchmarkHundredConsumers(b *testing.B) {
	h, n := newConsumerHost(b, func(s *Settings) { s.MemoryBytes = 1 << 40 }), 0
	processorTime(b, func() {
		n++
		h.fill(fmt.Sprint(n), 100, 10)
	})
}

// Classic consumers rejoin at ILLEGAL_GENERATION, and Java's throws an exception at GROUP_ID_NOT_FOUND.
func TestCommitOfMemberWithoutGroup(t *testing.T) {
	h := newConsumerHost(t)
	for version := int16(8); version <= 10; version++ {
		c := commitOf("g", 1)
		c.Version, c.MemberID, c.Generation = version, "x", 1
		<-h.commit(c)
		is(t, fmt.Sprint("version ", version), c.Offsets[0].Err, kerr.IllegalGeneration)
	}
}

func TestManyClassicProtocols(t *testing.T) {
	protocols := func(prefix string, n int) (list []Protocol) {
		for i := range n {
			list = append(list, Protocol{Name: fmt.Sprintf("%s%05d", prefix, i)})
		}
		return list
	}
	members := newConsumerMembership("g", nil, 1)
	add := func(id string, p *classicProfile) {
		members.members.insert(&consumerMember{assignee: newAssignee[partitionID](id), memberProfile: memberProfile{classic: p}})
	}
	add("new", nil)
	add("many", &classicProfile{protocols: protocols("a", 50_000)})
	others := protocols("b", 15_000)
	before := usedProcessor(t)
	if members.haveInCommon(others) {
		t.Error("other protocols are in common")
	}
	if took := usedProcessor(t) - before; took > 500*time.Millisecond {
		t.Errorf("the comparison took %v of processor time", took)
	}
	add("twice", &classicProfile{protocols: []Protocol{{Name: "a00001"}, {Name: "c"}, {Name: "c"}}})
	for name, want := range map[string]bool{"a00000": false, "a00001": true, "c": false} {
		if got := members.haveInCommon([]Protocol{{Name: "d"}, {Name: name}, {Name: name}}); got != want {
			t.Errorf("%s is in common: %v, want %v", name, got, want)
		}
	}
}

// usedProcessor returns the processor time of all goroutines so far.
func usedProcessor(tb testing.TB) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		tb.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
