package reporter

import (
	"slices"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// RestoredWaits lists the partitions that have had no leader since gracchus restore, and wait for offline replicas.
func RestoredWaits(view *cluster.Snapshot) (waits Waits) {
	for t := range view.Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.Leader != cluster.NoLeader || len(p.ISR) > 0 { // only a restore writes an empty ISR
				continue
			}
			absent := offlineReplicas(view, p)
			if len(absent) > 0 {
				waits = append(waits, replicastatus.Wait{Topic: t.Name, Partition: p.ID, Leader: p.Leader, Doubt: diagnose.RestoredDoubt, For: absent})
			}
		}
	}
	return waits
}

func offlineReplicas(view *cluster.Snapshot, p *cluster.Partition) []int32 {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		_, registered := view.Broker(id)
		return registered && !slices.Contains(p.OfflineReplicas, id)
	})
}
