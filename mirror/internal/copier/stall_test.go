package copier

import (
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// A partition has not committed a record for a minute, and the source has more.
func TestReasonOfAStall(t *testing.T) {
	const committed = 100
	now := time.Now()
	longAgo := now.Add(-time.Minute)
	for _, c := range []struct {
		name string
		has  standstill
		end  int64
		want string
	}{
		{"followers", standstill{activity: &activity{stepReason: awaitsResponse}}, committed + 1, awaitsFollowers},
		{"rate limit", standstill{activity: &activity{stepReason: awaitsResponse, stepSince: now, lastObstacle: awaitsRate}}, committed, awaitsRate},
		{"long step", standstill{activity: &activity{stepReason: awaitsAppend, stepSince: longAgo, lastObstacle: awaitsRate}}, committed, awaitsAppend},
		{"recent error", standstill{failure: "refused", failedAt: now}, committed + 1, "refused"},
		{"old error", standstill{failure: "refused", failedAt: longAgo}, committed, awaitsLeader},
		{"empty responses", standstill{withheld: true, activity: &activity{deliveredAt: now}}, committed, sendsNothing},
		{"turn of others", standstill{activity: &activity{deliveredAt: now}}, committed, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := progress{state: mirrorstatus.Following, beganAt: longAgo, standstill: c.has}
			p.standstill.committed = committed
			if got, began := p.watch(now, committed, c.end); got != c.want || began != (c.want != "") {
				t.Errorf("reason %q, and a stall has begun: %v; want %q", got, began, c.want)
			}
			if got, ended := p.watch(now, committed+1, committed+1); got != "" || ended != (c.want != "") {
				t.Errorf("after a commit: reason %q, and a stall has ended: %v", got, ended)
			}
		})
	}
}
