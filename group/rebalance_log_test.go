package group

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// loggingLab returns a lab that coordinates all groups, without an initial rebalance delay.
func loggingLab(t *testing.T) *lab {
	l := newLab(t, coordinatortest.New(), func(s *Settings) { s.InitialRebalanceDelay = 0 })
	t.Cleanup(l.stop)
	l.leads(0, 1)
	l.leads(1, 1)
	synctest.Wait()
	return l
}

var uuidSuffix = regexp.MustCompile(`-[0-9a-f-]{36}`)

// expectLines compares the lines since the last call. Member ids are shown without their UUIDs.
func (l *lab) expectLines(want ...string) {
	l.t.Helper()
	synctest.Wait()
	got := l.lines.Take()
	for i := range got {
		got[i] = uuidSuffix.ReplaceAllString(strings.TrimPrefix(got[i], "level=INFO msg="), "")
	}
	if !slices.Equal(got, want) {
		l.t.Errorf("the log has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestRebalancesAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loggingLab(t)
		a := l.member("g")
		l.expectLines(
			`"a group rebalances" group=g generation=0 member=m host=/h reason="a new member joined"`,
			`"a group has rebalanced" group=g generation=1 members=1 leader=m protocol=range`)

		// The first member sends heartbeats, but does not rejoin.
		joined := l.join(JoinRequest{Group: "g", ClientID: "b", ClientHost: "/b", InstanceID: pointer("i"), Reason: "new\npod"})
		l.expectLines(`"a group rebalances" group=g generation=1 member=i host=/b instance=i reason="a new member joined" client_reason="new\npod"`)
		for range 4 {
			is(t, "heartbeat", l.c.Heartbeat(&HeartbeatRequest{Group: "g", MemberID: a.MemberID, Generation: a.Generation}), kerr.RebalanceInProgress)
			time.Sleep(8 * time.Second)
		}
		b := <-joined
		<-l.sync(SyncRequest{Group: "g", MemberID: b.MemberID, Generation: b.Generation})
		l.expectLines(
			`"a group lost a member during a rebalance" group=g generation=1 member=m host=/h reason="a member did not rejoin within the rebalance timeout"`,
			`"a group has rebalanced" group=g generation=2 members=1 leader=i protocol=range`)

		is(t, "heartbeat", l.c.Heartbeat(&HeartbeatRequest{Group: "g", MemberID: b.MemberID, Generation: b.Generation}), nil)
		l.expectLines()
		time.Sleep(11 * time.Second)
		l.expectLines(
			`"a group rebalances" group=g generation=2 member=i host=/b instance=i reason="a member sent no heartbeat within its session timeout"`,
			`"a group is empty" group=g generation=3`)

		a = l.member("g")
		l.lines.Take()
		is(t, "leave", l.c.Leave("g", []LeavingMember{{MemberID: a.MemberID, Reason: "closing"}}), nil)
		l.expectLines(
			`"a group rebalances" group=g generation=4 member=m host=/h reason="a member left" client_reason=closing`,
			`"a group is empty" group=g generation=5`)
	})
}

// Clients choose how often they rebalance, and how long their names are.
func TestRebalanceLinesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := loggingLab(t)
		long := strings.Repeat("x", 10_000)
		const joins = 3 * loglimit.Lines
		for i := range joins {
			<-l.join(JoinRequest{Group: fmt.Sprint(long, i), ClientID: long, InstanceID: &long, Reason: long})
		}
		lines := l.lines.Take()
		if len(lines) != loglimit.Lines || len(lines[0]) > 1500 {
			t.Errorf("%d lines, the first of %d bytes; want %d short ones", len(lines), len(lines[0]), loglimit.Lines)
		}
		// The sessions end at the same time as the window, so there are more lines.
		time.Sleep(loglimit.Window)
		synctest.Wait()
		if !slices.ContainsFunc(l.lines.Take(), func(line string) bool { return strings.Contains(line, "suppressed lines about rebalances") }) {
			t.Error("no line counts the suppressed ones")
		}
	})
}

// Each way into a rebalance names its own reason.
func TestRebalanceReasons(t *testing.T) {
	join := func(g *group, fx *effects, id, newID string, instance *string, protocols ...Protocol) {
		r := &JoinRequest{MemberID: id, InstanceID: instance, SessionTimeout: time.Hour, RebalanceTimeout: time.Minute, ProtocolType: "consumer", Protocols: protocols}
		g.join(epoch, r, newID, func(JoinResult) {}, fx)
	}
	byRange, sticky, static := Protocol{"range", subscription("t")}, Protocol{"sticky", subscription("t")}, pointer("i")
	for _, c := range []struct {
		from         State
		step         func(g *group, fx *effects)
		reason, whom string
	}{
		{Stable, func(g *group, fx *effects) { join(g, fx, "a", "", static, byRange, sticky) }, reasonLeaderRejoined, "a"},
		{Stable, func(g *group, fx *effects) { join(g, fx, "a", "", static, Protocol{"range", subscription("u")}) }, reasonMetadataChanged, "a"},
		{Stable, func(g *group, fx *effects) { join(g, fx, "", "b", static, sticky) }, reasonStaticProtocol, "b"},
		{Stable, func(g *group, fx *effects) { g.leave(epoch, []LeavingMember{{InstanceID: static}}, fx) }, reasonRemovedByAdmin, "a"},
		{Stable, func(g *group, fx *effects) { g.limits.MaxSize = 0; g.Loaded(epoch, fx) }, reasonTooLarge, ""},
		{CompletingRebalance, func(g *group, fx *effects) { join(g, fx, "", "b", static, byRange) }, reasonStaticRejoined, "b"},
		{CompletingRebalance, func(g *group, fx *effects) { g.Tick(epoch.Add(time.Minute), fx) }, reasonNotSynced, "a"},
		{CompletingRebalance, func(g *group, fx *effects) {
			g.sync(epoch, &SyncRequest{MemberID: "a", Generation: 1}, func(SyncResult) {}, fx)
			g.Written(epoch, fx.Writes[0], -1, kerr.NotEnoughReplicas, fx)
		}, reasonWriteFailed, ""},
	} {
		g := newGroup("g", &Limits{MaxSize: 10})
		var fx effects
		join(g, &fx, "", "a", static, byRange, sticky)
		if c.from == Stable {
			g.sync(epoch, &SyncRequest{MemberID: "a", Generation: 1}, func(SyncResult) {}, &fx)
			g.Written(epoch, fx.Writes[0], 0, nil, &fx)
		}
		fx = effects{}
		c.step(g, &fx)
		var got []string
		for _, a := range fx.Actions {
			if started, ok := a.(rebalanceStarted); ok {
				got = append(got, started.memberID+": "+started.reason)
			}
		}
		if want := []string{c.whom + ": " + c.reason}; !slices.Equal(got, want) {
			t.Errorf("rebalances %q, want %q", got, want)
		}
	}
}
