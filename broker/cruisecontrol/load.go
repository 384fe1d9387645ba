package cruisecontrol

import (
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// This file translates the broker's metrics into those of Cruise Control, which identifies each metric by a small number.
// The tables map the names of the broker's metric families to these ids. For each report, meter.report lets the broker write all
// its metrics, and load.take picks the wanted samples. Counters are reported as rates, so the meter keeps their previous values.

// metricIDs is the number of metrics that Cruise Control knows. Their ids are the numbers below it.
const metricIDs = 63

// The ids of metrics that no table below has.
const (
	partitionSize = 4
	processorLoad = 5
	flushRate     = 40
)

// traffic has the counters of the traffic of topics. A counter has two ids: the field "all" for all topics together, and the field
// "each" for a single topic. As in Kafka, replication is not counted by topic, so the ids 11 and 12 get no values.
var traffic = map[string]struct{ all, each byte }{
	"kafka_server_brokertopicmetrics_bytesin_total":              {0, 2},
	"kafka_server_brokertopicmetrics_bytesout_total":             {1, 3},
	"kafka_server_brokertopicmetrics_replicationbytesin_total":   {6, 11},
	"kafka_server_brokertopicmetrics_replicationbytesout_total":  {7, 12},
	"kafka_server_brokertopicmetrics_totalproducerequests_total": {8, 13},
	"kafka_server_brokertopicmetrics_totalfetchrequests_total":   {9, 14},
	"kafka_server_brokertopicmetrics_messagesin_total":           {10, 15},
}

// requestRates maps a kind of request to the id for its number per second.
var requestRates = map[string]byte{"Produce": 16, "FetchConsumer": 17, "FetchFollower": 18}

// gauges has the metrics whose values are reported as they are.
var gauges = map[string]byte{
	"kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent": 19,
	"kafka_network_requestchannel_requestqueuesize":                      20,
	"kafka_network_requestchannel_responsequeuesize":                     21,
}

// times maps a metric family of durations and a kind of request to four ids: those of the maximum, the mean, the median
// and the 99.9% quantile.
var times = map[[2]string][4]byte{
	{"kafka_network_requestmetrics_requestqueuetimems", "Produce"}:       {22, 23, 43, 44},
	{"kafka_network_requestmetrics_requestqueuetimems", "FetchConsumer"}: {24, 25, 45, 46},
	{"kafka_network_requestmetrics_requestqueuetimems", "FetchFollower"}: {26, 27, 47, 48},
	{"kafka_network_requestmetrics_totaltimems", "Produce"}:              {28, 29, 49, 50},
	{"kafka_network_requestmetrics_totaltimems", "FetchConsumer"}:        {30, 31, 51, 52},
	{"kafka_network_requestmetrics_totaltimems", "FetchFollower"}:        {32, 33, 53, 54},
	{"kafka_network_requestmetrics_localtimems", "Produce"}:              {34, 35, 55, 56},
	{"kafka_network_requestmetrics_localtimems", "FetchConsumer"}:        {36, 37, 57, 58},
	{"kafka_network_requestmetrics_localtimems", "FetchFollower"}:        {38, 39, 59, 60},
	{"kafka_log_logflushstats_logflushrateandtimems", ""}:                {41, 42, 61, 62},
}

// statistics maps a value of the label "quantile" to its index in the arrays of times.
var statistics = map[string]int{metrics.Highest: 0, metrics.Mean: 1, "0.50": 2, "0.999": 3}

// metricTopicName returns a topic's name as Kafka's metrics spell it, with underscores for dots. Cruise Control expects that spelling.
func metricTopicName(topic string) string { return strings.ReplaceAll(topic, ".", "_") }

// counter identifies a value that is reported as its growth per second.
type counter struct {
	id    byte
	topic string // "" for all
}

// load turns the metrics of a broker into the records of a report.
type load struct {
	records                              // the report so far; addBroker, addTopic and addPartition append a Kafka record to records.all
	before, counters map[counter]float64 // the counters at the previous report, and at this one
	elapsed          float64             // seconds since the previous report
	values           [metricIDs]float64  // the metrics of the broker as a whole, by id
}

// meter remembers the counters of the last report.
type meter struct {
	at       time.Time
	counters map[counter]float64
}

// report returns the Kafka records that tell Cruise Control the broker's present load.
func (m *meter) report(broker int32, now time.Time, write func(*metrics.Writer)) []*kgo.Record {
	l := &load{
		records:  records{broker: broker, now: now},
		before:   m.counters,
		counters: make(map[counter]float64, len(m.counters)),
		elapsed:  now.Sub(m.at).Seconds(),
	}
	write(metrics.NewFuncWriter(l.take)) // this Writer prints nothing, and passes each sample to take
	if used, err := sysmon.ProcessorTime(); err == nil {
		// The processor time that was used per second and per processor is the load, from 0 to 1.
		perProcessor := used.Seconds() / float64(sysmon.Processors())
		l.values[processorLoad] = min(l.growth(counter{id: processorLoad}, perProcessor), 1)
	}
	m.at = now
	m.counters = l.counters
	for id, value := range l.values {
		if isOfBroker(byte(id)) {
			l.addBroker(byte(id), value) // also if it is 0: Cruise Control ignores a report that lacks one of these metrics
		}
	}
	return l.all
}

// isOfBroker reports whether an id is a metric of the broker as a whole, and not of a topic or a partition.
func isOfBroker(id byte) bool {
	for _, ids := range traffic {
		if id == ids.each {
			return false
		}
	}
	return id != partitionSize
}

// take adds a sample to the report if Cruise Control wants it.
func (l *load) take(s *metrics.Sample) {
	if ids, ok := traffic[s.Family]; ok {
		if topic := s.Label("topic"); topic == "" {
			l.values[ids.all] = l.growth(counter{id: ids.all}, s.Value)
		} else if s.Value > 0 { // as in Kafka, a topic that never had traffic is left out
			l.addTopic(ids.each, topic, l.growth(counter{ids.each, topic}, s.Value))
		}
		return
	}
	if id, ok := gauges[s.Family]; ok {
		l.values[id] = s.Value
		return
	}
	switch s.Family {
	case "kafka_log_log_size":
		if partition, err := strconv.ParseInt(s.Label("partition"), 10, 32); err == nil {
			l.addPartition(partitionSize, s.Label("topic"), int32(partition), s.Value)
		}
	case "kafka_network_requestmetrics_totaltimems_count_total":
		if id, ok := requestRates[s.Label("request")]; ok {
			l.values[id] = l.growth(counter{id: id}, s.Value)
		}
	case "kafka_log_logflushstats_logflushrateandtimems_count_total":
		l.values[flushRate] = l.growth(counter{id: flushRate}, s.Value)
	default: // the sample may be one of the durations in times
		if statistic, ok := statistics[s.Label("quantile")]; ok {
			if ids, ok := times[[2]string{s.Family, s.Label("request")}]; ok {
				l.values[ids[statistic]] = s.Value
			}
		}
	}
}

// growth stores the value of a counter, and returns how much it has grown per second since the previous report.
func (l *load) growth(c counter, value float64) float64 {
	l.counters[c] = value
	before := l.before[c]
	if value < before {
		before = 0 // the topic was deleted and created again
	}
	return (value - before) / l.elapsed
}
