package tiering

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// topicMetric is one of the metrics that each topic has. The counters come first, and then the gauges.
type topicMetric int

const (
	uploadBytes topicMetric = iota
	uploadRequests
	uploadErrors
	deleteRequests
	deleteErrors
	stateRequests
	stateErrors
	uploadLagBytes // the first gauge
	uploadLagSegments
	deleteLagBytes
	deleteLagSegments
	sizeBytes
	metadataCount
	computationTime
	topicMetrics // how many there are
)

const familyPrefix = "kafka_server_brokertopicmetrics_"

var families = [topicMetrics]struct{ name, help string }{
	uploadBytes:       {"remotecopybytes_total", "Bytes of segments that were uploaded to tiered storage."},
	uploadRequests:    {"remotecopyrequests_total", "Attempts to upload a segment to tiered storage."},
	uploadErrors:      {"remotecopyerrors_total", "Failed attempts to upload a segment."},
	deleteRequests:    {"remotedeleterequests_total", "Attempts to delete a remote segment."},
	deleteErrors:      {"remotedeleteerrors_total", "Failed attempts to delete a remote segment."},
	stateRequests:     {"buildremotelogauxstaterequests_total", "Attempts of followers to take their state from a remote segment."},
	stateErrors:       {"buildremotelogauxstateerrors_total", "Failed attempts of followers to take their state from a remote segment."},
	uploadLagBytes:    {"remotecopylagbytes", "Bytes of sealed segments that are not uploaded yet."},
	uploadLagSegments: {"remotecopylagsegments", "Sealed segments that are not uploaded yet."},
	deleteLagBytes:    {"remotedeletelagbytes", "Bytes of remote segments that wait for their deletion."},
	deleteLagSegments: {"remotedeletelagsegments", "Remote segments that wait for their deletion."},
	sizeBytes:         {"remotelogsizebytes", "Bytes of remote segments, before compression."},
	metadataCount:     {"remotelogmetadatacount", "Remote segments."},
	computationTime:   {"remotelogsizecomputationtime", "Time that the last check of the retention limits took, in ms."},
}

// topicValues has the value of each metric, indexed by topicMetric.
type topicValues = [topicMetrics]int64

// stats has the counters. It is safe for concurrent use.
type stats struct {
	mu     sync.Mutex
	topics map[string]topicValues
	total  topicValues
}

func newStats() *stats { return &stats{topics: map[string]topicValues{}} }

func (s *stats) count(topic string, m topicMetric, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	values := s.topics[topic]
	values[m] += n
	s.topics[topic] = values
	s.total[m] += n
}

// countRequest counts a request and its error. A request that this broker has cancelled is no error.
func (s *stats) countRequest(ctx context.Context, topic string, requests, errs topicMetric, err error) {
	s.count(topic, requests, 1)
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		s.count(topic, errs, 1)
	}
}

// snapshot returns the counters. It forgets the topics that no longer exist.
func (s *stats) snapshot(exists func(topic string) bool) (topics map[string]topicValues, total topicValues) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.topics, func(topic string, _ topicValues) bool { return !exists(topic) })
	return maps.Clone(s.topics), s.total
}

// gauges returns the gauges of the partition for which the task uploads and deletes segments. The counters in the result are 0.
// computationTime is in ns here, and WriteMetrics converts it to ms.
func (t *task) gauges() topicValues {
	s, _ := t.status()
	return topicValues{
		uploadLagBytes:    s.BehindBytes,
		uploadLagSegments: s.BehindSegments,
		sizeBytes:         s.RemoteBytes,
		metadataCount:     s.RemoteSegments,
		deleteLagBytes:    t.expirer.lagBytes.Load(),
		deleteLagSegments: t.expirer.lagSegments.Load(),
		computationTime:   t.expirer.computationNS.Load(),
	}
}

// topicValues returns the counters, and the gauges of the partitions that this broker leads.
func (m *Manager) topicValues() (topics map[string]topicValues, total topicValues) {
	view := m.cfg.View.Snapshot()
	topics, total = m.segmentStore.stats.snapshot(func(topic string) bool {
		_, exists := view.Topic(topic)
		return exists
	})
	for p := range m.replicas.All() {
		if t := m.leaderTask(p.TopicPartition()); t != nil { // this broker leads the partition, and does its tiering work
			values := topics[t.id.Topic]
			for i, n := range t.gauges() {
				values[i] += n
				total[i] += n
			}
			topics[t.id.Topic] = values
		}
	}
	return topics, total
}

// WriteMetrics writes the metrics of uploads and deletions.
func (m *Manager) WriteMetrics(w *metrics.Writer) {
	topics, total := m.topicValues()
	names := slices.Sorted(maps.Keys(topics))
	for metric := range topicMetrics {
		kind := metrics.CounterKind
		if metric >= uploadLagBytes {
			kind = metrics.GaugeKind
		}
		unit := int64(1)
		if metric == computationTime {
			unit = int64(time.Millisecond)
		}
		w.Family(familyPrefix+families[metric].name, kind, families[metric].help+" Without a topic: all topics together.")
		for _, name := range names {
			w.Int(topics[name][metric]/unit, "topic", name)
		}
		w.Int(total[metric] / unit)
	}
	w.Family("kafka_log_remote_remotelogmanager_remotelogmanagertasksavgidlepercent", metrics.GaugeKind,
		"Unused part of the uploads that may run at a time, from 0 to 1.")
	w.Float(1 - float64(m.segmentStore.uploaders.Used())/float64(m.segmentStore.uploaders.Size()))
	pauses := m.segmentStore.quota.pauses.Recent()
	w.Family("kafka_server_remotelogmanager_remote_copy_throttle_time_avg", metrics.GaugeKind, "Mean pause of uploads for the quota, in ms.")
	w.Float(pauses.Mean() / float64(time.Millisecond))
	w.Family("kafka_server_remotelogmanager_remote_copy_throttle_time_max", metrics.GaugeKind, "Longest pause of uploads for the quota, in ms.")
	longestPause := pauses.Quantile(1)
	w.Float(longestPause / float64(time.Millisecond))
}
