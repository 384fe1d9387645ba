package share

import (
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

func TestLostRecordsAreCountedAndLogged(t *testing.T) {
	bubble(t, func(f *fixture) {
		trim := func(offset, lost int64) {
			f.Helper()
			_, _, err := f.partition(jobs0).DeleteRecords(offset)
			f.must(err)
			if s := f.status(); s.Lost != lost {
				f.Fatalf("after a trim to %d the status is %+v, want %d lost", offset, s, lost)
			}
		}
		w := f.worker()
		f.produce(4)
		w.fetch("0-3×1")
		w.ack("", ack(0, 2, queue.Accept, queue.Release, queue.Accept))
		f.produce(10)
		trim(1, 0)
		trim(6, 3) // 1, 4 and 5; the worker holds 3
		w.ack("", ack(3, 3, queue.Release))
		trim(6, 4)
		trim(10, 8)
		time.Sleep(time.Second)
		f.wantLog("had not finished", 1)
		time.Sleep(machine.LossLogInterval)
		f.wantLog("had not finished", 2)
		f.wantLog("group=g partition=jobs-0 records=5", 1)

		var out strings.Builder
		page := metrics.NewWriter(&out)
		f.m.WriteMetrics(page)
		f.must(page.Flush())
		if want := `gracchus_share_lost_total{group="g",topic="jobs",partition="0"} 8`; !strings.Contains(out.String(), want) {
			f.Errorf("the metrics lack %s:\n%s", want, &out)
		}
	})
}
