package server

import (
	"errors"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file writes the metrics of requests under Kafka's names. For each API key, the server keeps one requestStats for clients and
// one for followers. A requestStats has counters, and a histogram for each measure: a request's size, or one of its times.

// statsView is a name under which the metrics show requests. Fetches have three: those of consumers,
// those of followers, and both together.
type statsView struct {
	name               string
	clients, followers bool                        // whose requests the view includes
	recent             [numMeasures]metrics.Recent // earlier readings of each histogram, to find the values of the last minutes
}

func viewsOf(key protocol.APIKey) []*statsView {
	views := []*statsView{{name: key.String(), clients: true, followers: true}}
	if key == protocol.Fetch {
		views = append(views, &statsView{name: "FetchConsumer", clients: true}, &statsView{name: "FetchFollower", followers: true})
	}
	return views
}

// viewSnapshot has the current statistics of a view.
type viewSnapshot struct {
	*statsView
	stats         []*requestStats
	distributions [numMeasures]*metrics.Distribution
}

// readRequestStats returns the views that have had requests, and for how many seconds all handlers have worked.
func (s *Server) readRequestStats() (all []viewSnapshot, busy float64) {
	for _, route := range s.routes {
		if route == nil {
			continue
		}
		clients := route.stats.clients.Load()
		followers := route.stats.followers.Load()
		for _, stats := range []*requestStats{clients, followers} {
			if stats != nil {
				busy += stats.measures[localTime].Sum() / 1e9 // localTime is the work of the handler, in nanoseconds
			}
		}
		for _, view := range route.stats.views {
			v := viewSnapshot{statsView: view}
			if view.clients && clients != nil {
				v.stats = append(v.stats, clients)
			}
			if view.followers && followers != nil {
				v.stats = append(v.stats, followers)
			}
			if len(v.stats) > 0 {
				v.read()
				all = append(all, v)
			}
		}
	}
	return all, busy
}

// read fills v.distributions with the values of the last minutes.
func (v *viewSnapshot) read() {
	now := time.Now()
	for m := range numMeasures {
		var from []*metrics.Histogram
		for _, stats := range v.stats {
			from = append(from, &stats.measures[m])
		}
		v.distributions[m] = v.recent[m].Of(now, from...)
		// The zeros of some measures are not recorded, to save time. AddZeros pads such a measure to one value for each request.
		// totalTime has that count, because all its values are recorded.
		if m.isUsuallyZero() {
			v.distributions[m].AddZeros(v.distributions[totalTime].Count)
		}
	}
}

// count returns the number of requests so far.
func (v *viewSnapshot) count() (n int64) {
	for _, stats := range v.stats {
		n += stats.total()
	}
	return n
}

func writeCounts(w *metrics.Writer, all []viewSnapshot) {
	w.Family("kafka_network_requestmetrics_requests_total", metrics.CounterKind, "Completed requests.")
	for _, v := range all {
		for version := range v.stats[0].versions { // all statistics of one API key have the same versions
			n := int64(0)
			for _, stats := range v.stats {
				n += stats.versions[version].Value()
			}
			if n > 0 {
				w.Int(n, "request", v.name, "version", strconv.Itoa(version))
			}
		}
	}
	w.Family("kafka_network_requestmetrics_errors_total", metrics.CounterKind,
		"Responses. One with several errors counts once, with its first error. NONE counts those without an error.")
	for _, v := range all {
		good := v.count()
		var codes [highestErrorCode + 2]int64 // error codes begin at −1, so the index is the code + 1
		for _, stats := range v.stats {
			for i := range codes {
				n := stats.errors[i].Value()
				codes[i] += n
				good -= n
			}
		}
		// The difference can be negative, because the errors were read later than the total, and may include newer requests.
		w.Int(max(good, 0), "request", v.name, "error", "NONE")
		for i, n := range codes {
			if n > 0 {
				w.Int(n, "request", v.name, "error", errorName(int16(i-1)))
			}
		}
	}
}

// errorName returns Kafka's name of an error code.
func errorName(code int16) string {
	if code == kerr.NotLeaderForPartition.Code {
		return "NOT_LEADER_OR_FOLLOWER" // kerr has the old name
	}
	if known, ok := errors.AsType[*kerr.Error](kerr.ErrorForCode(code)); ok {
		return known.Message
	}
	return "NONE"
}

// measureFamilies has one metric family for each measure of requests. The values are divided by unit, which turns nanoseconds
// into milliseconds.
var measureFamilies = []struct {
	measure    measure
	name, help string
	unit       float64
}{
	{totalTime, "totaltimems", "Time from the arrival of a request until its response was sent, in milliseconds.", 1e6},
	{queueTime, "requestqueuetimems", "Time that a request waits for its turn, in milliseconds.", 1e6},
	{localTime, "localtimems", "Time that this broker works on a request, in milliseconds.", 1e6},
	{remoteTime, "remotetimems", "Time that a request waits for other brokers, for ZooKeeper or for data, in milliseconds.", 1e6},
	{responseQueueTime, "responsequeuetimems", "Time that a response waits for earlier ones, in milliseconds.", 1e6},
	{sendTime, "responsesendtimems", "Time that it takes to send a response, in milliseconds.", 1e6},
	{pauseTime, "throttletimems", "Time for which quotas pause a client, in milliseconds.", 1e6},
	{requestSize, "requestbytes", "Size of a request in bytes.", 1},
}

func writeMeasures(w *metrics.Writer, all []viewSnapshot) {
	for _, f := range measureFamilies {
		name := "kafka_network_requestmetrics_" + f.name
		w.Family(name, metrics.GaugeKind, f.help)
		for _, v := range all {
			w.Quantiles(v.distributions[f.measure], f.unit, "request", v.name)
		}
		w.Family(name+"_count_total", metrics.CounterKind, "Requests since the start of the broker.")
		for _, v := range all {
			w.Int(v.count(), "request", v.name)
		}
	}
}
