package group

import (
	"fmt"
	"testing"
	"time"
)

func TestShareReportTellsLeavingFromTimeout(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.world.settings.Queue.SessionLock = true
		report := func() string {
			g, err := l.shares.Report(l.group)
			is(l.t, "report", err, nil)
			return fmt.Sprintf("members %s, left %s, topics %d", g.Members, g.Left, len(g.Topics))
		}
		l.same("no group", report(), "members [], left [], topics 0")
		<-l.send("a", 0, "t")
		l.same("after joining", report(), "members [a], left [], topics 1")
		<-l.send("a", -1)
		l.same("after leaving", report(), "members [], left [a], topics 1")
		<-l.send("a", 0, "t")
		time.Sleep(2 * l.world.settings.Share.SessionTimeout)
		l.same("after a timeout", report(), "members [], left [], topics 1")
	})
}
