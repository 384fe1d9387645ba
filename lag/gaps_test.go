package lag

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestLagsLeaveOutGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const afterGap = 5_000_000_000
		l := newLab(t)
		l.gaps = `{"0":[{"from":60,"to":5000000000}]}`
		l.create("t", 1, 2, 100)
		l.commit("g", "t", 1, 100)
		m, sums := &Metrics{Reporter: l.Reporter}, NewSums(l.Reporter)
		check := func(lag, millis string, sum int64) {
			t.Helper()
			lines := samples(m.Begin())
			const labels = " consumergroup g partition 0 topic t: "
			if !slices.Contains(lines, "kafka_consumergroup_lag"+labels+lag) || !slices.Contains(lines, "kafka_consumer_lag_millis"+labels+millis) {
				t.Errorf("the metrics are %q, want a lag of %s records and %s ms", lines, lag, millis)
			}
			sums.Update(t.Context())
			if got := sums.groups["g"].lag; got != sum {
				t.Errorf("the sum is %d, want %d", got, sum)
			}
		}
		check("0", "0", 0)
		if l.gapRequests != 0 {
			t.Error("a small lag has caused a request for gaps")
		}
		l.setEnd("t", afterGap)
		time.Sleep(time.Hour)
		check("0", "0", 0)
		time.Sleep(time.Hour)
		check("0", "0", 0)
		l.setEnd("t", afterGap+1)
		time.Sleep(time.Second)
		check("1", "0", 1) // the record has not waited since the gap
		if l.gapRequests != 2 {
			t.Errorf("%d requests for gaps, want one after each of the two hours", l.gapRequests)
		}
		l.gaps = `{"0":[{"from":60,"to":5000000000},{"from":5000000001,"to":6000000000}]}` // a mirror has copied a gap
		l.setEnd("t", 6_000_000_000)
		time.Sleep(gapsMaxAge)
		check("1", "300000", 1)
	})
}
