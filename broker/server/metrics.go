package server

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file writes the server's metrics under Kafka's names. Kafka has several network threads, and labels some metrics with the
// thread. This broker always writes "0" there.

// rates has what the metrics need to compute changes per second.
type rates struct {
	busy, processor metrics.Rate // of the time that handlers work, and of the CPU time of the process
	accepted        sync.Map     // by the listener's name, each a *metrics.Rate
	closed          sync.Map
}

func rateOf(byListener *sync.Map, listener string) *metrics.Rate {
	r, _ := byListener.LoadOrStore(listener, &metrics.Rate{})
	return r.(*metrics.Rate)
}

// WriteMetrics writes the metrics of requests and connections.
func (s *Server) WriteMetrics(w *metrics.Writer) {
	all, busy := s.readRequestStats()
	writeCounts(w, all)
	writeMeasures(w, all)
	s.writeQueues(w)
	s.writeIdle(w, busy)
	s.writeConnections(w)
}

// writeQueues writes how many requests and responses wait, and for what.
func (s *Server) writeQueues(w *metrics.Writer) {
	// Count the requests that wait in three places: the queues of expensive fetches, the handlers' slots, and the memory budgets of
	// responses.
	waiting := s.fetchQueues.nonReaders.Waiting() + s.fetchQueues.large.Waiting()
	for _, slots := range s.handlerSlots() {
		waiting += slots.Waiting()
	}
	for _, b := range []*budgets{&s.clients, &s.brokers} {
		waiting += b.responses.waiting.Load() + b.fetchResponses.waiting.Load()
	}
	delayed := map[protocol.APIKey]int64{protocol.Produce: 0, protocol.Fetch: 0}
	ready := int64(0)
	for _, c := range s.conns.all() {
		ready += c.responses.count(delayed)
	}
	w.Gauge("kafka_network_requestchannel_requestqueuesize", "Requests that wait for their turn.", waiting)
	w.Gauge("kafka_network_requestchannel_responsequeuesize", "Responses that wait to be sent.", ready, "processor", "0")
	w.Family("kafka_server_delayedoperationpurgatory_purgatorysize", metrics.GaugeKind,
		"Requests that wait for replicas (Produce) or for data (Fetch).")
	for _, key := range []protocol.APIKey{protocol.Produce, protocol.Fetch} {
		w.Int(delayed[key], "delayedOperation", key.String())
	}
}

// count returns the number of responses that are ready to be sent. It adds the other responses, which wait for replicas or
// for data, to delayed.
func (q *responseQueue) count(delayed map[protocol.APIKey]int64) (ready int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range q.responses {
		if r.released {
			ready++
		} else {
			delayed[r.timing.key]++
		}
	}
	return ready
}

// writeIdle writes Kafka's metrics for idle request handler threads and idle network threads. This broker has no fixed
// thread pools, so both are computed as if each pool had one thread per processor. A request handler counts as busy while
// it computes or waits for a disk. The network counts as busy while the process uses a processor.
// The parameter busy is the total time that handlers have worked, in seconds.
func (s *Server) writeIdle(w *metrics.Writer, busy float64) {
	processors := float64(sysmon.Processors())
	// The argument of idle is in seconds of work per second, which is the average number of processors in use.
	idle := func(used float64) float64 { return min(max(1-used/processors, 0), 1) }
	now := time.Now()
	w.Family("kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", metrics.GaugeKind,
		"Part of the time that requests could still use, from 0 to 1.")
	w.Float(idle(s.rates.busy.PerSecond(now, busy)))
	cpuTime, _ := sysmon.ProcessorTime() // cannot fail for this process
	cpuIdle := idle(s.rates.processor.PerSecond(now, cpuTime.Seconds()))
	names := []string{ // the same value under two spellings
		"kafka_network_socketserver_networkprocessoravgidle_percent",
		"kafka_network_socketserver_networkprocessoravgidlepercent",
	}
	for _, name := range names {
		w.Family(name, metrics.GaugeKind, "Part of the processors that this process does not use, from 0 to 1.")
		w.Float(cpuIdle)
	}
}

// maxSoftware bounds how many client libraries the metrics show. Clients choose the names.
const maxSoftware = 100

// writeConnections writes the metrics of connections, without those of the broker to itself.
func (s *Server) writeConnections(w *metrics.Writer) {
	const prefix = "kafka_server_socket_server_metrics_"
	open, accepted := s.conns.counts()
	var listeners []string
	for _, l := range s.allListeners() {
		if !l.Internal && !slices.Contains(listeners, l.Name) {
			listeners = append(listeners, l.Name)
		}
	}
	slices.Sort(listeners)
	each := func(name string, kind metrics.Kind, help string, value func(listener string) float64) {
		w.Family(prefix+name, kind, help)
		for _, l := range listeners {
			w.Float(value(l), "listener", l, "networkProcessor", "0")
		}
	}
	now := time.Now()
	each("connection_count", metrics.GaugeKind, "Open connections.", func(l string) float64 { return float64(open[l]) })
	each("connection_creation_total", metrics.CounterKind, "Connections since the start of the broker.", func(l string) float64 {
		return float64(accepted[l])
	})
	each("connection_creation_rate", metrics.GaugeKind, "New connections per second.", func(l string) float64 {
		return rateOf(&s.rates.accepted, l).PerSecond(now, float64(accepted[l]))
	})
	each("connection_close_rate", metrics.GaugeKind, "Closed connections per second.", func(l string) float64 {
		return rateOf(&s.rates.closed, l).PerSecond(now, float64(accepted[l]-int64(open[l])))
	})

	s.writeSoftware(w, prefix)
}

// writeSoftware writes the number of open connections for each client library.
func (s *Server) writeSoftware(w *metrics.Writer, prefix string) {
	type client struct{ listener, name, version string }
	software := map[client]int64{}
	for _, c := range s.conns.external() {
		key := client{listener: c.listener.Name, name: "unknown", version: "unknown"}
		if id := c.client.Identity(); id != nil && id.Software != "" {
			key.name = shortened(id.Software)
			key.version = shortened(id.Version)
		}
		if software[key] == 0 && len(software) >= maxSoftware {
			key.name = "other"
			key.version = "other"
		}
		software[key]++
	}
	w.Family(prefix+"connections_software", metrics.GaugeKind, "Open connections by client library.")
	sorted := slices.SortedFunc(maps.Keys(software), func(a, b client) int {
		return slices.Compare([]string{a.listener, a.name, a.version}, []string{b.listener, b.name, b.version})
	})
	for _, key := range sorted {
		w.Int(software[key],
			"clientSoftwareName", key.name, "clientSoftwareVersion", key.version, "listener", key.listener, "networkProcessor", "0")
	}
}

// counts returns, by listener name, the number of open connections and the number of all connections so far.
func (s *connSet) counts() (open map[string]int, accepted map[string]int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.perListener), maps.Clone(s.accepted)
}
