package lag

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// The lab's leaders report the same offset as the start and the end of a log.
func TestGroupLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		var log strings.Builder
		losses := NewGroupLosses(l.Reporter, slog.New(slog.NewTextHandler(&log, nil)))
		expect := func(when string, deleted, skipped int64) {
			t.Helper()
			losses.check(t.Context())
			var got GroupLoss
			if all := losses.Losses(); len(all) > 0 {
				got = all[0]
			}
			if got.Deleted != deleted || got.Skipped != skipped {
				t.Errorf("%s: got %+v, want %d deleted and %d skipped", when, got, deleted, skipped)
			}
		}
		l.create("orders", 1, 1, 10)
		l.commit("g", "orders", 1, 9)
		expect("with a leader of Kafka, one offset can be a marker", 0, 0)
		l.setEnd("orders", 20)
		expect("with a leader of Kafka", 11, 0)

		l.setDelay(1, time.Hour)
		l.commit("g", "orders", 1, 25)
		expect("while the leader is silent", 11, 0)
		l.setDelay(1, 0)
		l.gaps = `{"0":{"recordsEnd":20,"misses":[{"offset":9,"logStart":15,"client":18446744073709551615,"ageMs":60000},` +
			`{"offset":9,"logStart":20,"client":18446744073709551615,"ageMs":50000}]}}`
		expect("after two misses that overlap", 0, 11)
		time.Sleep(skipsCountFor / 2)
		l.commit("g", "orders", 1, 25) // or the offset would expire
		time.Sleep(skipsCountFor/2 - time.Second)
		expect("before the end of the day", 0, 11)
		time.Sleep(time.Second)
		expect("after a day", 0, 0)

		l.commit("g", "orders", 1, 9)
		l.commit("g", "orders", 1, 25)
		l.coordinate(2, false)
		l.coordinate(3, true)
		expect("the commits that a new coordinator loads", 0, 0)

		for i := range 3 * loglimit.Lines {
			l.commit(strconv.Itoa(i), "orders", 1, 0)
		}
		log.Reset()
		losses.check(t.Context())
		if lines := strings.Count(log.String(), "\n"); lines != loglimit.Lines+1 {
			t.Errorf("%d groups have caused %d lines", 3*loglimit.Lines, lines)
		}
		if want := "gracchus_consumergroup_lag_deleted consumergroup 0 topic orders: 20"; !slices.Contains(samples(losses.WriteMetrics), want) {
			t.Errorf("the metrics lack %s", want)
		}
	})
}
