package reporter

import (
	"slices"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// An elected leader that may have lost records, as after a reboot, does not serve at once. It first compares its log with
// those of the other replicas. A "wait" is a partition in that state, and Wait.For has the brokers that have not responded.

const (
	// usualWait is how long live brokers may take to describe their logs. Such a wait follows each reboot.
	usualWait = 5 * time.Second
	// maxWaitSeries bounds the time series in the metrics of one broker. Thousands of partitions can wait for the same reason.
	maxWaitSeries = 100
)

// Waits lists partitions that serve nobody, because their election waits for the logs of replicas that may have more
// records.
type Waits []replicastatus.Wait

// WaitsOf returns the waits that a broker reports. Each wait is reported by only one broker. elected has the waits of the
// partitions for which this broker is the elected leader. A short wait for live brokers is normal, and is left out. The
// controller also reports the partitions that wait after a restore from a backup, because these have no elected leader.
func WaitsOf(broker int32, elected []replicastatus.Wait, view *cluster.Snapshot) Waits {
	isDown := func(id int32) bool {
		_, registered := view.Broker(id)
		return !registered
	}
	var waits Waits
	for _, wait := range elected {
		if slices.ContainsFunc(wait.For, isDown) || time.Since(wait.Since) >= usualWait {
			waits = append(waits, wait)
		}
	}
	if view.ControllerID() == broker {
		waits = append(waits, RestoredWaits(view)...)
	}
	return waits
}

// WriteMetrics writes the number of the waits, and names the first ones.
func (waits Waits) WriteMetrics(w *metrics.Writer) {
	w.Gauge("gracchus_election_waiting_partitions",
		"Partitions that serve nobody, because they wait for replicas that may have more records.", int64(len(waits)))
	w.Family("gracchus_election_awaited_replica", metrics.GaugeKind,
		"1 for each broker for which a partition waits. A broker writes at most 100 series, spread over the topics.")
	written := 0
	for _, wait := range diagnose.SpreadOverTopics(waits) { // takes the topics in turn, so that the first series name many
		for _, id := range wait.For {
			if written == maxWaitSeries {
				return
			}
			w.Int(1, "awaited", strconv.Itoa(int(id)), "partition", strconv.Itoa(int(wait.Partition)), "topic", wait.Topic)
			written++
		}
	}
}
