package api

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/protocol"
)

// coordinate makes the broker the leader of __consumer_offsets and waits until its groups are
// loaded. If the ISR has other replicas, appends wait for them.
func (w *world) coordinate(epoch int32, isr ...int32) {
	w.t.Helper()
	w.lead(protocol.ConsumerOffsetsTopic, w.settings.Broker().Offsets.Partitions, epoch, isr...)
	for call[*kmsg.ListGroupsResponse](w, 0, kmsg.NewPtrListGroupsRequest()).ErrorCode == kerr.CoordinatorLoadInProgress.Code {
	}
}

// newGroupWorld is newWorld with a coordinator. Its groups do not wait for more members.
func newGroupWorld(t testing.TB, properties ...string) *world {
	t.Helper()
	w := newWorld(t, append([]string{"offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=0"}, properties...)...)
	w.coordinate(0)
	return w
}

func joining(group, member string) *kmsg.JoinGroupRequest {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.MemberID, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = group, member, 15_000, 20_000
	req.ProtocolType = "consumer"
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte("about me")}}
	return req
}

// joined adds a new member. Some versions need two requests for this.
func (w *world) joined(version int16, group string) *kmsg.JoinGroupResponse {
	w.t.Helper()
	req := joining(group, "")
	resp := call[*kmsg.JoinGroupResponse](w, version, req)
	if version >= 4 {
		if resp.ErrorCode != kerr.MemberIDRequired.Code || resp.MemberID == "" || resp.Generation != -1 {
			w.t.Fatalf("first join: %+v, want MemberIDRequired with a member id", resp)
		}
		req.MemberID = resp.MemberID
		resp = call[*kmsg.JoinGroupResponse](w, version, req)
	}
	if resp.ErrorCode != 0 {
		w.t.Fatalf("JoinGroup version %d: error code %d", version, resp.ErrorCode)
	}
	return resp
}

// synced lets the leader send assignments for itself and for other members.
func syncing(group string, j *kmsg.JoinGroupResponse, members ...string) *kmsg.SyncGroupRequest {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group, req.MemberID, req.Generation = group, j.MemberID, j.Generation
	req.ProtocolType, req.Protocol = kmsg.StringPtr("consumer"), kmsg.StringPtr("range")
	for _, m := range members {
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: m, MemberAssignment: []byte("for " + m)})
	}
	return req
}

// stable creates a group with one member, which has its assignment.
func (w *world) stable(group string) *kmsg.JoinGroupResponse {
	w.t.Helper()
	j := w.joined(5, group)
	if s := call[*kmsg.SyncGroupResponse](w, 3, syncing(group, j, j.MemberID)); s.ErrorCode != 0 {
		w.t.Fatalf("SyncGroup: error code %d", s.ErrorCode)
	}
	return j
}

func beating(group, member string, generation int32) *kmsg.HeartbeatRequest {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.MemberID, req.Generation = group, member, generation
	return req
}

func leaving(group string, version int16, members ...string) *kmsg.LeaveGroupRequest {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = group
	if version < 3 {
		req.MemberID = members[0]
	}
	for _, m := range members {
		req.Members = append(req.Members, kmsg.LeaveGroupRequestMember{MemberID: m})
	}
	return req
}

// A member joins, syncs, sends heartbeats, and leaves, in every version of every request.
// The log has the reasons that clients give for joining and leaving (KIP-800).
func TestReasonsOfClientsAreLogged(t *testing.T) {
	w := newGroupWorld(t)
	join := joining("g", "")
	join.InstanceID, join.Reason = new("i"), new("started")
	leave := leaving("g", 5, call[*kmsg.JoinGroupResponse](w, 8, join).MemberID)
	leave.Members[0].Reason = new("closed")
	call[*kmsg.LeaveGroupResponse](w, 5, leave)
	for _, want := range []string{`reason="a new member joined" client_reason=started`, `reason="a member left" client_reason=closed`} {
		if log := w.coordinatorLogs.String(); !strings.Contains(log, want) {
			t.Errorf("the log lacks %s:\n%s", want, log)
		}
	}
}

func TestOneMember(t *testing.T) {
	w := newGroupWorld(t)
	for v := range int16(10) {
		group := fmt.Sprint("group-", v)
		j := w.joined(v, group)
		if j.Generation != 1 || j.MemberID == "" || j.LeaderID != j.MemberID || j.Protocol == nil || *j.Protocol != "range" || j.SkipAssignment || len(j.Members) != 1 {
			t.Fatalf("v%d: %+v, want the member as the leader of generation 1", v, j)
		}
		if m := j.Members[0]; m.MemberID != j.MemberID || string(m.ProtocolMetadata) != "about me" || m.InstanceID != nil {
			t.Errorf("v%d: the leader gets the member %+v, want itself", v, m)
		}
		if named := j.ProtocolType != nil; named != (v >= 7) || named && *j.ProtocolType != "consumer" {
			t.Errorf("v%d: protocol type %v, want consumer from version 7 on", v, j.ProtocolType)
		}
		s := call[*kmsg.SyncGroupResponse](w, min(v, 5), syncing(group, j, j.MemberID, "nobody"))
		if s.ErrorCode != 0 || string(s.MemberAssignment) != "for "+j.MemberID {
			t.Errorf("v%d: %+v, want the member's assignment", v, s)
		}
		if named := s.ProtocolType != nil && s.Protocol != nil; named != (v >= 5) || named && *s.ProtocolType+*s.Protocol != "consumerrange" {
			t.Errorf("v%d: %+v, want protocol type and protocol from version 5 on", v, s)
		}
		for _, c := range []struct {
			req  *kmsg.HeartbeatRequest
			want error
		}{
			{beating(group, j.MemberID, 1), nil},
			{beating(group, j.MemberID, 0), kerr.IllegalGeneration},
			{beating(group, j.MemberID, 2), kerr.IllegalGeneration},
			{beating(group, "somebody", 1), kerr.UnknownMemberID},
			{beating("no-"+group, j.MemberID, 1), kerr.UnknownMemberID},
			{beating("", j.MemberID, 1), kerr.InvalidGroupID},
		} {
			w.expect("heartbeat", call[*kmsg.HeartbeatResponse](w, min(v, 4), c.req).ErrorCode, c.want)
		}
		lv := min(v, 5)
		if l := call[*kmsg.LeaveGroupResponse](w, lv, leaving(group, lv, j.MemberID)); l.ErrorCode != 0 || lv >= 3 && (len(l.Members) != 1 || l.Members[0].ErrorCode != 0 || l.Members[0].MemberID != j.MemberID) {
			t.Errorf("v%d: %+v, want the member removed", v, l)
		}
		w.expect("heartbeat of who has left", call[*kmsg.HeartbeatResponse](w, min(v, 4), beating(group, j.MemberID, 1)).ErrorCode, kerr.UnknownMemberID)
	}
}

// expect fails unless code is the code of the expected error.
func (w *world) expect(what string, code int16, want error) {
	w.t.Helper()
	if got := kerr.ErrorForCode(code); got != want {
		w.t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestJoinIsRefused(t *testing.T) {
	w := newGroupWorld(t)
	w.stable("g")
	for what, c := range map[string]struct {
		change func(*kmsg.JoinGroupRequest)
		want   error
	}{
		"no group id":          {func(r *kmsg.JoinGroupRequest) { r.Group = "" }, kerr.InvalidGroupID},
		"short session":        {func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 5999 }, kerr.InvalidSessionTimeout},
		"long session":         {func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1_800_001 }, kerr.InvalidSessionTimeout},
		"negative session":     {func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = -1 }, kerr.InvalidSessionTimeout},
		"unknown member":       {func(r *kmsg.JoinGroupRequest) { r.MemberID = "x" }, kerr.UnknownMemberID},
		"unknown group":        {func(r *kmsg.JoinGroupRequest) { r.Group, r.MemberID = "h", "x" }, kerr.UnknownMemberID},
		"another type":         {func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "connect" }, kerr.InconsistentGroupProtocol},
		"other protocols":      {func(r *kmsg.JoinGroupRequest) { r.Protocols[0].Name = "sticky" }, kerr.InconsistentGroupProtocol},
		"no protocols, no one": {func(r *kmsg.JoinGroupRequest) { r.Group, r.Protocols = "i", nil }, kerr.InconsistentGroupProtocol},
	} {
		req := joining("g", "")
		c.change(req)
		for v := range int16(10) {
			resp := call[*kmsg.JoinGroupResponse](w, v, req)
			w.expect(fmt.Sprintf("%s, version %d", what, v), resp.ErrorCode, c.want)
			if resp.Generation != -1 || resp.LeaderID != "" || resp.MemberID != req.MemberID || len(resp.Members) != 0 || resp.ProtocolType != nil || (resp.Protocol == nil) != (v >= 7) {
				t.Errorf("%s: version %d: %+v, want no generation and no members", what, v, resp)
			}
		}
	}
}

// Version 0 has a single timeout. A member that does not rejoin is removed after its session
// timeout.
func TestRebalanceTimeoutOfVersion0(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newGroupWorld(t)
		first := w.joined(0, "g")
		w.expect("sync", call[*kmsg.SyncGroupResponse](w, 0, syncing("g", first, first.MemberID)).ErrorCode, nil)
		c := w.dial(w.brokers)
		defer c.Close()
		begun := time.Now()
		second := joining("g", "")
		second.Protocols[0].Metadata = []byte("second")
		w.send(c, second, 0)
		for range 4 { // its session continues, but it does not rejoin
			time.Sleep(2 * time.Second)
			w.expect("heartbeat", call[*kmsg.HeartbeatResponse](w, 0, beating("g", first.MemberID, 1)).ErrorCode, kerr.RebalanceInProgress)
		}
		j := w.receive(c, second).(*kmsg.JoinGroupResponse)
		if d := time.Since(begun); d != 15*time.Second || j.ErrorCode != 0 || j.Generation != 2 || len(j.Members) != 1 {
			t.Errorf("after %v: %+v, want generation 2 after 15s", d, j)
		}
	})
}

// Two members wait for each other. The broker reads nothing more from their connections
// meanwhile. Members without assignments wait for the leader of their generation.
func TestMembersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newGroupWorld(t)
		a := w.stable("g")
		c := w.dial(w.brokers)
		defer c.Close()
		req := joining("g", "")
		req.InstanceID = kmsg.StringPtr("static")
		w.send(c, req, 9)
		behind := kmsg.NewPtrListGroupsRequest()
		sent := make(chan struct{})
		go func() {
			w.send(c, behind, 0)
			close(sent)
		}()
		synctest.Wait()
		select {
		case <-sent:
			t.Error("the connection was read while a join waits")
		default:
		}
		w.expect("heartbeat", call[*kmsg.HeartbeatResponse](w, 4, beating("g", a.MemberID, 1)).ErrorCode, kerr.RebalanceInProgress)
		a = call[*kmsg.JoinGroupResponse](w, 9, joining("g", a.MemberID))
		b := w.receive(c, req).(*kmsg.JoinGroupResponse)
		<-sent
		w.receive(c, behind)
		if a.ErrorCode != 0 || b.ErrorCode != 0 || a.Generation != 2 || b.Generation != 2 || a.LeaderID != a.MemberID || b.LeaderID != a.MemberID || len(a.Members) != 2 || len(b.Members) != 0 {
			t.Fatalf("joined %+v\nand %+v\nwant one leader in generation 2", a, b)
		}
		if i := slices.IndexFunc(a.Members, func(m kmsg.JoinGroupResponseMember) bool { return m.MemberID == b.MemberID }); i < 0 || a.Members[i].InstanceID == nil || *a.Members[i].InstanceID != "static" {
			t.Errorf("the leader gets the members %+v, want the other one with its instance id", a.Members)
		}
		follower := syncing("g", b)
		follower.InstanceID = kmsg.StringPtr("static")
		w.send(c, follower, 5)
		synctest.Wait()
		if s := call[*kmsg.SyncGroupResponse](w, 5, syncing("g", a, b.MemberID)); s.ErrorCode != 0 || len(s.MemberAssignment) != 0 {
			t.Errorf("SyncGroup of the leader: %+v, want no assignment", s)
		}
		if s := w.receive(c, follower).(*kmsg.SyncGroupResponse); s.ErrorCode != 0 || string(s.MemberAssignment) != "for "+b.MemberID {
			t.Errorf("SyncGroup of the other member: %+v, want its assignment", s)
		}
		// A new member with the same instance id replaces the old one. It is told that it is the
		// leader only if the old one was. The old member is fenced.
		again := joining("g", "")
		again.InstanceID = req.InstanceID
		c2 := w.dial(w.brokers)
		defer c2.Close()
		w.send(c2, again, 9)
		j := w.receive(c2, again).(*kmsg.JoinGroupResponse)
		if j.ErrorCode != 0 || j.Generation != 2 || j.MemberID == b.MemberID || j.SkipAssignment {
			t.Errorf("the static member that came back: %+v, want generation 2 and a new member id", j)
		}
		beat := beating("g", b.MemberID, 2)
		beat.InstanceID = req.InstanceID
		w.expect("heartbeat of the one before", call[*kmsg.HeartbeatResponse](w, 4, beat).ErrorCode, kerr.FencedInstanceID)
		// An administrator removes the member by its instance id. An unknown member id is an
		// error.
		leave := leaving("g", 5, "")
		leave.Members[0].InstanceID = req.InstanceID
		leave.Members = append(leave.Members, kmsg.LeaveGroupRequestMember{MemberID: "x"})
		l := call[*kmsg.LeaveGroupResponse](w, 5, leave)
		if l.ErrorCode != 0 || len(l.Members) != 2 || l.Members[0].ErrorCode != 0 || l.Members[1].ErrorCode != kerr.UnknownMemberID.Code || *l.Members[0].InstanceID != "static" {
			t.Errorf("LeaveGroup: %+v, want UnknownMemberID only for the second member", l)
		}
	})
}

// A static leader that rejoins learns from version 9 that it is still the leader.
func TestStaticLeaderComesBack(t *testing.T) {
	w := newGroupWorld(t)
	req := joining("g", "")
	req.InstanceID = kmsg.StringPtr("i")
	for v := int16(5); v <= 9; v++ {
		req.Group = fmt.Sprint("g", v)
		first := call[*kmsg.JoinGroupResponse](w, v, req)
		sync := syncing(req.Group, first, first.MemberID)
		sync.InstanceID = req.InstanceID
		w.expect("sync", call[*kmsg.SyncGroupResponse](w, 5, sync).ErrorCode, nil)
		j := call[*kmsg.JoinGroupResponse](w, v, req)
		leads, told := j.LeaderID == j.MemberID, len(j.Members)
		if j.ErrorCode != 0 || j.SkipAssignment != (v >= 9) || leads != (v >= 9) || (told == 1) != (v >= 9) || !leads && j.LeaderID != first.MemberID {
			t.Errorf("v%d: %+v, want the returning leader to lead without an assignment from version 9 on", v, j)
		}
	}
}

func TestSyncIsRefused(t *testing.T) {
	w := newGroupWorld(t)
	j := w.stable("g")
	other := "sticky"
	for what, c := range map[string]struct {
		change func(*kmsg.SyncGroupRequest)
		want   error
		since  int16
	}{
		"no group id":           {func(r *kmsg.SyncGroupRequest) { r.Group = "" }, kerr.InvalidGroupID, 0},
		"unknown group":         {func(r *kmsg.SyncGroupRequest) { r.Group = "h" }, kerr.UnknownMemberID, 0},
		"unknown member":        {func(r *kmsg.SyncGroupRequest) { r.MemberID = "x" }, kerr.UnknownMemberID, 0},
		"old generation":        {func(r *kmsg.SyncGroupRequest) { r.Generation = 0 }, kerr.IllegalGeneration, 0},
		"unknown instance":      {func(r *kmsg.SyncGroupRequest) { r.InstanceID = &other }, kerr.UnknownMemberID, 3},
		"another protocol":      {func(r *kmsg.SyncGroupRequest) { r.Protocol = &other }, kerr.InconsistentGroupProtocol, 5},
		"another type":          {func(r *kmsg.SyncGroupRequest) { r.ProtocolType = &other }, kerr.InconsistentGroupProtocol, 5},
		"no protocol":           {func(r *kmsg.SyncGroupRequest) { r.Protocol = nil }, kerr.InconsistentGroupProtocol, 5},
		"no type, and no group": {func(r *kmsg.SyncGroupRequest) { r.ProtocolType, r.Group = nil, "" }, kerr.InconsistentGroupProtocol, 5},
	} {
		for v := c.since; v <= 5; v++ {
			req := syncing("g", j)
			c.change(req)
			resp := call[*kmsg.SyncGroupResponse](w, v, req)
			w.expect(fmt.Sprintf("%s, version %d", what, v), resp.ErrorCode, c.want)
			if len(resp.MemberAssignment) != 0 || resp.Protocol != nil || resp.ProtocolType != nil {
				t.Errorf("%s: %+v, want no assignment", what, resp)
			}
		}
	}
}

func TestLeaveIsRefused(t *testing.T) {
	w := newGroupWorld(t)
	for v := range int16(6) {
		resp := call[*kmsg.LeaveGroupResponse](w, v, leaving("", v, "x"))
		w.expect("no group id", resp.ErrorCode, kerr.InvalidGroupID)
		if len(resp.Members) != 0 {
			t.Errorf("v%d: %+v, want no members", v, resp)
		}
		resp = call[*kmsg.LeaveGroupResponse](w, v, leaving("g", v, "x", "y"))
		if v < 3 {
			w.expect("no such group", resp.ErrorCode, kerr.UnknownMemberID)
		} else if resp.ErrorCode != 0 || len(resp.Members) != 2 || resp.Members[1].ErrorCode != kerr.UnknownMemberID.Code {
			t.Errorf("v%d: %+v, want UnknownMemberID for the second member", v, resp)
		}
	}
}

// A broker that does not coordinate the group returns NOT_COORDINATOR. One that is loading it
// answers like Kafka.
func TestNotTheCoordinator(t *testing.T) {
	w := newWorld(t)
	want := func(what string, code int16) {
		t.Helper()
		w.expect(what, code, kerr.NotCoordinator)
	}
	want("join", call[*kmsg.JoinGroupResponse](w, 9, joining("g", "")).ErrorCode)
	want("sync", call[*kmsg.SyncGroupResponse](w, 5, syncing("g", &kmsg.JoinGroupResponse{MemberID: "x"})).ErrorCode)
	want("heartbeat", call[*kmsg.HeartbeatResponse](w, 4, beating("g", "x", 1)).ErrorCode)
	want("leave", call[*kmsg.LeaveGroupResponse](w, 5, leaving("g", 5, "x")).ErrorCode)
	want("delete", call[*kmsg.DeleteGroupsResponse](w, 2, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}).Groups[0].ErrorCode)
	d := call[*kmsg.DescribeGroupsResponse](w, 5, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).Groups[0]
	want("describe", d.ErrorCode)
	if d.State != "" {
		t.Errorf("got %+v, want no state", d)
	}
	del := kmsg.NewPtrOffsetDeleteRequest()
	del.Group = "g"
	want("delete offsets", call[*kmsg.OffsetDeleteResponse](w, 0, del).ErrorCode)
}

// waiting sends two requests that must wait, each on its own connection. In group g, a join
// waits for a member that does not rejoin. In group h, a sync waits for a leader that does not
// send assignments.
func (w *world) waiting(l *inproc.Listener) (join, sync net.Conn, joinReq *kmsg.JoinGroupRequest, syncReq *kmsg.SyncGroupRequest) {
	w.t.Helper()
	w.stable("g")
	join = w.dial(l)
	joinReq = joining("g", "")
	w.send(join, joinReq, 3)
	lead := w.joined(5, "h")
	sync = w.dial(l)
	req := joining("h", "")
	w.send(sync, req, 3)
	synctest.Wait()
	w.send(w.conn, joining("h", lead.MemberID), 3)
	j := w.receive(sync, req).(*kmsg.JoinGroupResponse)
	w.receive(w.conn, req)
	syncReq = syncing("h", j)
	w.send(sync, syncReq, 3)
	synctest.Wait()
	return join, sync, joinReq, syncReq
}

func TestBrokerStopsWhileMembersWait(t *testing.T) {
	for _, how := range []string{"drained", "resigned", "coordinator stopped"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newGroupWorld(t)
				join, sync, joinReq, syncReq := w.waiting(w.brokers)
				defer join.Close()
				defer sync.Close()
				begun := time.Now()
				switch how {
				case "drained":
					go w.server.Drain(context.Background())
				case "resigned":
					w.assign(protocol.ConsumerOffsetsTopic, 2, 2, 1, []int32{1, 2})
				default:
					w.groups.Stop()
				}
				j, s := w.receive(join, joinReq).(*kmsg.JoinGroupResponse), w.receive(sync, syncReq).(*kmsg.SyncGroupResponse)
				if d := time.Since(begun); d != 0 {
					t.Errorf("the members got their responses after %v, want at once", d)
				}
				w.expect("join", j.ErrorCode, kerr.NotCoordinator)
				w.expect("sync", s.ErrorCode, kerr.NotCoordinator)
				if how == "drained" {
					w.expectClosed(join)
				}
			})
		})
	}
}

// If a connection ends while its request waits, the rebalance of the others continues.
func TestConnectionEndsWhileMembersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newGroupWorld(t)
		join, sync, _, _ := w.waiting(w.brokers)
		join.Close()
		sync.Close()
		time.Sleep(time.Minute) // after all session and rebalance timeouts
		w.stable("g")
		if strings.Contains(w.logs.String(), "panic") {
			t.Error(w.logs.String())
		}
	})
}

// If the broker closes an idle connection, it does not wait for the response.
func TestWaitingConnectionIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := server.Config{MaxIdle: 5 * time.Second, Limits: server.Limits{MaxConnections: 3}}
		w := newWorldWithin(t, limits, "offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=0")
		w.coordinate(0)
		join, sync, _, _ := w.waiting(w.clients)
		defer join.Close()
		defer sync.Close()
		for range 3 {
			time.Sleep(4 * time.Second) // the connection is not idle yet
			call[*kmsg.ListGroupsResponse](w, 0, kmsg.NewPtrListGroupsRequest())
		}
		w.expectClosed(join)
		w.expectClosed(sync)
		begun := time.Now()
		w.dial(w.clients).Close() // a connection slot is free again
		if d := time.Since(begun); d != 0 {
			t.Errorf("the connections closed after %v, want at once", d)
		}
	})
}

// A waiting join does not keep its frame, or the memory reserved for decoding it. Otherwise
// members with much metadata would block the joins of others.
func TestWaitingJoinsReserveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldWithin(t, server.Config{WorkBytes: 1 << 20, InFlightBytes: 128 << 10}, "offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=5000")
		w.coordinate(0)
		begun := time.Now()
		var conns []net.Conn
		req := joining("g", "")
		req.Protocols[0].Metadata = bytes.Repeat([]byte{'x'}, 100<<10) // larger than the whole budget
		for range 5 {
			c := w.dial(w.brokers)
			defer c.Close()
			go w.send(c, req, 3)
			synctest.Wait()
			conns = append(conns, c)
		}
		for _, c := range conns {
			j := w.receive(c, req).(*kmsg.JoinGroupResponse)
			w.expect("join", j.ErrorCode, nil)
		}
		if d := time.Since(begun); d != 10*time.Second { // the delay, and a second one because members joined meanwhile
			t.Errorf("the joins took %v, want 10s", d)
		}
	})
}
