package session

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

type counts struct {
	connected, disconnected, expired metrics.Counter
	refused                          metrics.Counter   // failed authentications
	latency                          metrics.Histogram // of operations, from sending to the response, in nanoseconds
	waited                           metrics.Counter   // how long callers of Do have waited, in nanoseconds
}

// WriteMetrics writes the metrics of the session.
func (c *Client) WriteMetrics(w *metrics.Writer) {
	w.Family("kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms", metrics.GaugeKind,
		"Time that ZooKeeper takes to respond, in ms, in the last minutes.")
	w.Quantiles(c.counts.latency.Recent(), float64(time.Millisecond))
	w.Family("gracchus_zookeeper_wait_seconds_total", metrics.CounterKind,
		"Time for which parts of the broker have waited for ZooKeeper, also without a connection.")
	w.Float(time.Duration(c.counts.waited.Value()).Seconds())
	events := []struct {
		name, help string
		count      *metrics.Counter
	}{
		{"expires", "Sessions that ZooKeeper has ended because it heard nothing of this broker.", &c.counts.expired},
		{"disconnects", "Lost connections to ZooKeeper.", &c.counts.disconnected},
		{"syncconnects", "Connections to ZooKeeper.", &c.counts.connected},
		{"authfailures", "Failed authentications to ZooKeeper.", &c.counts.refused},
	}
	for _, event := range events {
		w.Counter("kafka_server_sessionexpirelistener_zookeeper"+event.name+"_total", event.help, event.count.Value())
	}
}
