package reporter

import (
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// RestoredWaits lists the partitions that have had no leader since gracchus restore, and wait for offline replicas.
// The restored backup cannot tell which replica has the most records, so the election must first compare their logs.
func RestoredWaits(view *cluster.Snapshot) (waits Waits) {
	for t, p := range view.Leaderless() {
		if !replicastatus.IsRestored(p.ISR) { // a restore leaves the ISR empty, which nothing else does
			continue
		}
		absent := lists.WithoutFunc(p.Replicas, func(id int32) bool { return view.IsOnline(p, id) })
		if len(absent) > 0 {
			waits = append(waits, replicastatus.Wait{
				Topic:     t.Name,
				Partition: p.ID,
				Leader:    p.Leader,
				Doubt:     diagnose.RestoredDoubt, // the reason for the wait
				For:       absent,                 // the brokers that the partition waits for
			})
		}
	}
	return waits
}
