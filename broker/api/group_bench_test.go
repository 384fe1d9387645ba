package api

import (
	"encoding/binary"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
)

// groupPaths are the frequent requests of groups, with the largest number of allocations for
// each, from the connection to the response. The number must not grow with the number of
// partitions. A group does not keep the memory of a large commit.
var groupPaths = []struct {
	name   string
	allocs float64
	req    func(group string, j *kmsg.JoinGroupResponse) (kmsg.Request, int16)
}{
	{"Heartbeat", 5, func(group string, j *kmsg.JoinGroupResponse) (kmsg.Request, int16) {
		return beating(group, j.MemberID, j.Generation), 4
	}},
	{"OffsetCommit/1", 20, func(group string, j *kmsg.JoinGroupResponse) (kmsg.Request, int16) {
		return memberCommits(group, j, 1), 8
	}},
	{"OffsetCommit/100", 23, func(group string, j *kmsg.JoinGroupResponse) (kmsg.Request, int16) {
		return memberCommits(group, j, 100), 8
	}},
}

func memberCommits(group string, j *kmsg.JoinGroupResponse, partitions int) kmsg.Request {
	var offsets []string
	for i := range partitions {
		offsets = append(offsets, fmt.Sprintf("t/%d=%d", i, 1000+i))
	}
	req := committing(group, offsets...)
	req.MemberID, req.Generation = j.MemberID, j.Generation
	return req
}

// groupRoundTrip returns a function that repeats a member's request. The broker's log is on
// disk. It is not durable, so that the figures are those of the coordinator.
func groupRoundTrip(tb testing.TB, make func(string, *kmsg.JoinGroupResponse) (kmsg.Request, int16)) func() {
	w := newGroupWorld(tb, "log.dirs="+tb.TempDir(), "gracchus.durable=false")
	w.lead("t", 100, 0)
	req, version := make("g", w.stable("g"))
	w.send(w.conn, req, version)
	switch r := w.receive(w.conn, req).(type) {
	case *kmsg.HeartbeatResponse:
		w.expect("heartbeat", r.ErrorCode, nil)
	case *kmsg.OffsetCommitResponse:
		w.expect("commit", r.Topics[0].Partitions[0].ErrorCode, nil)
	}
	w.conn.SetReadDeadline(time.Time{})
	frame := protocoltest.Request(1, "client", req)
	response := [1 << 16]byte{}
	return func() {
		if _, err := w.conn.Write(frame); err != nil {
			tb.Fatal(err)
		}
		if _, err := io.ReadFull(w.conn, response[:4]); err != nil {
			tb.Fatal(err)
		}
		if _, err := io.ReadFull(w.conn, response[:binary.BigEndian.Uint32(response[:])]); err != nil {
			tb.Fatal(err)
		}
	}
}

func BenchmarkGroups(b *testing.B) {
	for _, p := range groupPaths {
		b.Run(p.name, func(b *testing.B) {
			run := groupRoundTrip(b, p.req)
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
		})
	}
}

func TestGroupAllocations(t *testing.T) {
	race.Skip(t, "the race detector allocates")
	for _, p := range groupPaths {
		run := groupRoundTrip(t, p.req)
		run()
		if n := testing.AllocsPerRun(100, run); n > p.allocs {
			t.Errorf("%s: %.0f allocations, want at most %.0f", p.name, n, p.allocs)
		}
	}
}
