package broker

import (
	"context"
	"os"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/internal/health"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/lag"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// addMetrics registers the functions that write the components' metrics at each scrape. A loss of a group or a queue is a record that
// was deleted before it was read.
func (p *parts) addMetrics(context.Context) error {
	lags := &lag.Metrics{Reporter: p.lags}
	queues := &lag.QueueMetrics{Reporter: p.queues}
	p.queueLosses = lag.WatchQueueLosses(p.queues, p.levels.Logger(shareLogger))
	p.budgets.Add(record.Budgets)
	p.budgets.Add(p.configs.Quotas().Clients.Budgets)
	p.metrics.Add(p.budgets.WriteMetrics)
	p.metrics.Add(func(w *metrics.Writer) {
		p.store.WriteMetrics(w)
		p.zk.Session().WriteMetrics(w)
		p.failover.WriteMetrics(w)
		p.lossCounter.WriteMetrics(w)
		if p.failover.Status().NotServing() != nil {
			// The cluster has replaced this broker, or may have. If it still reported its partitions and groups, sums over all
			// brokers would count them twice.
			return
		}
		// Begin sends the requests for lags now, so that the other brokers respond while the local metrics are written.
		writeLags := lags.Begin()
		writeQueues := queues.Begin()
		_, isController := p.controller.Active()
		p.replicas.WriteMetrics(w, isController)
		p.reporter.Waits().WriteMetrics(w)
		p.controller.WriteMetrics(w, p.view)
		p.coordinators.Groups.WriteMetrics(w)
		p.coordinators.ShareGroups.WriteMetrics(w)
		p.coordinators.ShareState.WriteMetrics(w)
		p.relay.WriteMetrics(w)
		p.mirrors.WriteMetrics(w)
		p.shares.WriteMetrics(w)
		writeLags(w)
		writeQueues(w)
		p.groupLosses.WriteMetrics(w)
		p.queueLosses.WriteMetrics(w)
	})
	return nil
}

// writeState writes the metrics that are available from the beginning of the start: the broker's state and its disk I/O.
func writeState(w *metrics.Writer, state health.State) {
	w.Gauge("kafka_server_kafkaserver_brokerstate",
		"1 starting, 2 recovering logs, 3 running, 6 handing over leaderships, 7 stopping.", int64(state))
	read, written, ok := diskBytes()
	if !ok {
		return
	}
	w.Gauge("kafka_server_kafkaserver_linux_disk_read_bytes", "Bytes that this process has read from disks.", read)
	w.Gauge("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes that this process has written to disks.", written)
}

// diskBytes returns what this process has read from disks and written to them. Only Linux reports this.
func diskBytes() (read, written int64, ok bool) {
	text, err := os.ReadFile("/proc/self/io")
	if err != nil {
		return 0, 0, false
	}
	values := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		values[name], _ = strconv.ParseInt(value, 10, 64)
	}
	return values["read_bytes"], values["write_bytes"], true
}
