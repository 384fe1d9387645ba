package share

import (
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// BenchmarkFetch measures one job: an append, and a fetch that acknowledges the job before.
func BenchmarkFetch(b *testing.B) {
	for _, c := range []struct {
		name     string
		waits    bool // the fetch comes before the append
		minBytes int32
	}{{"backlog", false, 1}, {"waiting", true, 1}, {"min bytes", true, 2}} {
		b.Run(c.name, func(b *testing.B) {
			f := newFixture(b)
			batch := f.build(record.NewBuilder(), 1, 0)
			w := f.worker()
			w.limits.MaxWait, w.limits.MinBytes = time.Minute, c.minBytes
			var acks []Ack
			b.ReportAllocs()
			for b.Loop() {
				batch.SetBaseOffset(0)
				if !c.waits {
					f.appendTo(jobs0, batch)
				}
				fetch := w.begin(acks...)
				if c.waits {
					f.appendTo(jobs0, batch)
				}
				r := (<-fetch).Results[0]
				r.Release()
				acks = append(acks[:0], ack(r.Deliveries[0].First, r.Deliveries[0].Last, queue.Accept))
			}
		})
	}
}
