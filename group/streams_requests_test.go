package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

func (h consumerHost) sendStreams(r StreamsHeartbeatRequest) StreamsHeartbeatResult {
	done := make(chan StreamsHeartbeatResult, 1)
	h.c.StreamsHeartbeat(&r, func(result StreamsHeartbeatResult) { done <- result })
	return <-done
}

// wideJoin returns the join of the nth member of an application with four threads in each process. Its topology has so many
// stateful subtopologies of 100 tasks.
func (h consumerHost) wideJoin(group string, n, subtopologies int) StreamsHeartbeatRequest {
	r := starting(fmt.Sprintf("member-%015d", n))
	r.Group, r.Process, r.Topology = group, pointer(fmt.Sprintf("process-%028d", n/4)), &topology.Topology{}
	r.Endpoint = &Endpoint{Host: fmt.Sprint("host-", n/4)}
	for i := range subtopologies {
		source, changelog := fmt.Sprint("source-", i), fmt.Sprint("application-store-changelog-", i)
		if _, exists := h.world.view.Snapshot().Topic(source); !exists {
			h.world.setTopic(source, 100)
			h.world.setTopic(changelog, 100)
		}
		s := topology.Subtopology{ID: fmt.Sprint(i), Sources: []string{source}, Changelogs: []topology.Topic{{Name: changelog}}}
		r.Topology.Subtopologies = append(r.Topology.Subtopologies, s)
	}
	return r
}

// fillStreams makes a stable group of such members, with one standby. It returns their next heartbeats.
func (h consumerHost) fillStreams(group string, members, subtopologies int) (next []StreamsHeartbeatRequest) {
	settings := &h.world.settings.Streams
	settings.StandbyReplicas, settings.AssignmentInterval = 1, time.Hour
	for n := range members {
		next = append(next, h.wideJoin(group, n, subtopologies))
	}
	for range 5 {
		for i := range next {
			r := &next[i]
			result := h.sendStreams(*r)
			is(h.t, "heartbeat", result.Err, nil)
			r.Epoch, r.EndpointEpoch, r.Topology, r.Owned = result.Epoch, result.EndpointEpoch, nil, result.Tasks
		}
		settings.AssignmentInterval = 0
	}
	if d, err := h.c.DescribeStreamsGroup(group); d.State != Stable {
		h.t.Fatalf("the group is %v, error %v", d.State, err)
	}
	return next
}

func TestInvalidStreamsHeartbeats(t *testing.T) {
	h := newConsumerHost(t, func(s *Settings) { s.MemoryBytes = 10 << 20 })
	h.world.setTopic("b", 2)
	h.world.setTopic("wide", 1000)
	type request = StreamsHeartbeatRequest
	first := func(r *request) *topology.Subtopology { return &r.Topology.Subtopologies[0] }
	repartition := func(partitions int32) func(*request) {
		return func(r *request) { first(r).RepartitionSources = []topology.Topic{{Name: "r", Partitions: partitions}} }
	}
	for _, c := range []struct {
		change func(*request)
		want   error
		text   string
	}{
		{func(r *request) { r.Group = "" }, kerr.InvalidRequest, "GroupId"},
		{func(r *request) { r.MemberID = " " }, kerr.InvalidRequest, "MemberId"},
		{func(r *request) { r.Rack = pointer("") }, kerr.InvalidRequest, "RackId"},
		{func(r *request) { r.RebalanceTimeoutMS = -1 }, kerr.InvalidRequest, "RebalanceTimeoutMs"},
		{func(r *request) { r.Owned = nil }, kerr.InvalidRequest, "ActiveTasks"},
		{func(r *request) { r.Owned = having("x", 0, "0_0s").Owned }, kerr.InvalidRequest, "StandbyTasks"},
		{func(r *request) { r.Topology = nil }, kerr.InvalidRequest, "Topology must"},
		{func(r *request) { r.Epoch = 1 }, kerr.InvalidRequest, "Topology can only"},
		{func(r *request) { r.Epoch = -2 }, kerr.InvalidRequest, "InstanceId"},
		{func(r *request) { r.Epoch = -3 }, kerr.InvalidRequest, "MemberEpoch is -3"},
		{func(r *request) { r.Process = pointer(strings.Repeat("p", 40_000)) }, kerr.InvalidRequest, "too long"},
		{func(r *request) { r.Tags = make([]ClientTag, 100_000) }, kerr.InvalidRequest, "max.message.bytes"},
		{func(r *request) { *r = quiet("x", 1) }, kerr.UnknownMemberID, ""},
		{func(r *request) { *r = quiet("x", leaveEpoch) }, kerr.GroupIDNotFound, ""},
		{func(r *request) { first(r).ID = strings.Repeat("i", 2<<20) }, kerr.StreamsInvalidTopology, "The topology has"},
		{func(r *request) { first(r).ID = strings.Repeat("i", 300<<10) }, kerr.StreamsInvalidTopology, "The tasks of one member"},
		{repartition(1_000_000), kerr.StreamsInvalidTopology, "asks for 1000000 partitions"},
		{repartition(45_000), kerr.GroupMaxSizeReached, "gracchus.group.memory.bytes"},
		{func(r *request) {
			first(r).Sources = []string{"wide"}
			for i := range 1000 {
				first(r).Changelogs = append(first(r).Changelogs, topology.Topic{Name: fmt.Sprint("log-", i)})
			}
		}, kerr.StreamsInvalidTopology, "need at least 1001000 partitions"},
	} {
		err := h.sendStreams(starting("x").with(c.change)).Err
		is(t, c.text, err, c.want)
		if !strings.Contains(fmt.Sprint(err), c.text) {
			t.Errorf("the error is %q, want %q in it", err, c.text)
		}
	}
	if list, _ := h.c.List(); len(list) > 0 || h.c.Stats().Bytes > 0 {
		t.Errorf("refused requests have left %v and %d bytes", list, h.c.Stats().Bytes)
	}
	h.world.broker.Streams.MaxSize = 1
	is(t, "the first member", h.sendStreams(starting("x")).Err, nil)
	is(t, "the second member", h.sendStreams(starting("y")).Err, kerr.GroupMaxSizeReached)
	is(t, "the first member again", h.sendStreams(starting("x")).Err, nil)
}

// Topics or settings can make the tasks of a running group too many.
func TestStreamsGroupOutgrowsItsLimits(t *testing.T) {
	l := newStreamsLab(t)
	l.limits.Env.memory = 4 << 20
	l.ask(starting("x"))
	l.changeTopic("b", 20_000)
	l.expect(quiet("x", 2), "2 status 5")
	l.same("detail", l.last.Status[0].Detail, "Assignment delayed, because the tasks do not fit into gracchus.group.memory.bytes.")
	l.changeTopic("b", topology.MaxPartitions)
	l.expect(quiet("x", 2), "2 [] status 2")
	l.same("detail", l.last.Status[0].Detail, "The topology reads at least 100004 partitions, but at most 100000 are allowed.")
}

func TestQuietStreamsHeartbeatCostsNothing(t *testing.T) {
	race.Skip(t, "it counts allocations")
	h := newConsumerHost(t)
	next := h.fillStreams("g", 10, 1)
	respond := func(result StreamsHeartbeatResult) {
		if result.Err != nil || result.Tasks != nil || result.Endpoints != nil {
			t.Errorf("the response has error %v, or tasks or endpoints", result.Err)
		}
	}
	if allocs := testing.AllocsPerRun(100, func() { h.c.StreamsHeartbeat(&next[3], respond) }); allocs > 0 {
		t.Errorf("%v allocations, want none", allocs)
	}
}

func TestStreamsMemorySize(t *testing.T) {
	race.Skip(t, "it measures memory")
	if isolate.Rerun(t) {
		return
	}
	for _, c := range []struct{ groups, members, subtopologies int }{{1, 2000, 1}, {1, 40, 100}, {500, 1, 0}, {40, 8, 2}} {
		h := newConsumerHost(t)
		h.wideJoin("", 0, c.subtopologies) // creates the topics
		before := pools.LiveHeap()
		for i := range c.groups {
			h.fillStreams(fmt.Sprint(i), c.members, c.subtopologies)
		}
		h.lines.Take()
		takes, counted := pools.LiveHeap()-before, int64(h.c.Stats().Bytes)
		runtime.KeepAlive(h)
		t.Logf("%+v take %d bytes, and %d are counted", c, takes, counted)
		if counted < takes*2/3 || counted > takes*2 {
			t.Fail()
		}
	}
}

// BenchmarkOneMoreThread joins a group of 1,000 members with 10,000 stateful tasks, and leaves. That is two runs of the assignor.
func BenchmarkOneMoreThread(b *testing.B) {
	h := newConsumerHost(b)
	next := h.fillStreams("g", 1000, 100)
	join := h.wideJoin("g", 1000, 100)
	processorTime(b, func() {
		is(b, "join", h.sendStreams(join).Err, nil)
		is(b, "leave", h.sendStreams(quiet(join.MemberID, leaveEpoch)).Err, nil)
		result := h.sendStreams(next[0])
		next[0].Epoch, next[0].Owned = result.Epoch, result.Tasks
	})
}
