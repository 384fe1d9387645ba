package lag

import (
	"maps"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/state"
)

// QueueMetrics writes the lag of the share groups that this broker coordinates. The lag of a share-partition needs two values
// from other brokers: the end of the partition from its leader, and a summary of the group's progress from the share coordinator.
// If a broker does not respond in time, its previous response is used, so that a sum does not drop meanwhile.
type QueueMetrics struct {
	Reporter *QueueReporter

	// A poll asks the brokers at each scrape, and remembers their latest responses.
	endPoll     poll[protocol.TopicPartition, int64]
	summaryPoll poll[state.Key, state.Summary]
}

// Begin starts a scrape: it asks the other brokers, but does not wait for them. The caller writes other metrics meanwhile, and
// then calls write once, which waits for the responses.
func (m *QueueMetrics) Begin() (write func(*metrics.Writer)) {
	var queues []Queue
	var problems lagProblems
	done := make(chan struct{})
	go func() {
		queues, problems = m.readQueues()
		close(done)
	}()
	return func(w *metrics.Writer) {
		<-done
		writeQueueMetrics(w, queues, problems)
	}
}

// readQueues returns the queues with their lags. It asks for the ends and the summaries at the same time.
func (m *QueueMetrics) readQueues() ([]Queue, lagProblems) {
	queues, lags, partitionSet := m.Reporter.list() // lags points into queues, so filling in lags completes queues
	ends := make(chan map[protocol.TopicPartition]answer[int64], 1)
	go func() { ends <- m.endPoll.ask(slices.Collect(maps.Keys(partitionSet)), m.Reporter.askEnds) }()
	summaries := m.summaryPoll.ask(slices.Collect(maps.Keys(lags)), m.Reporter.askSummaries)
	problems := m.Reporter.completeQueues(lags, <-ends, summaries)
	return queues, problems
}

// completeQueues sets the lags for which both the partition's end and the coordinator's summary are known. It counts the lags
// that are missing, and those that are stale: computed from a response to an earlier scrape.
func (r *Reporter) completeQueues(lags map[state.Key]*Lag, ends map[protocol.TopicPartition]answer[int64],
	summaries map[state.Key]answer[state.Summary]) (problems lagProblems) {
	complete := map[*Lag]state.Summary{}
	for key, l := range lags {
		end, hasEnd := ends[l.TopicPartition]
		summary, hasSummary := summaries[key]
		known := hasEnd && hasSummary
		stale := end.stale || summary.stale
		problems.count(1, known, stale)
		if known {
			l.End = end.value
			complete[l] = summary.value
		}
	}
	setQueueLags(complete, r.gapsForScrape(laggingQueuePartitions(complete), ends))
	return problems
}

func writeQueueMetrics(w *metrics.Writer, queues []Queue, problems lagProblems) {
	if len(queues) == 0 {
		return
	}
	w.Gauge("gracchus_share_lags_missing",
		"Share-partitions without a lag, because their leader or share coordinator has never responded.", problems.missing)
	w.Gauge("gracchus_share_lags_stale",
		"Lags of share-partitions from earlier responses, because a broker has not responded in time.", problems.stale)
	w.Family("gracchus_share_workers", metrics.GaugeKind, "Members of the share group.")
	for _, q := range queues {
		w.Int(int64(q.Workers), "group", q.Group)
	}
	const help = "Records that the share group is not done with."
	if w.WantsPartitions() { // false if the reader of the metrics wants only totals
		w.Family("gracchus_share_lag", metrics.GaugeKind, help)
		for _, q := range queues {
			for _, l := range q.Lags {
				if l.Lag != Unknown {
					w.Int(l.Lag, "group", q.Group, "partition", strconv.Itoa(int(l.Partition)), "topic", l.Topic)
				}
			}
		}
	}
	w.Family("gracchus_share_lag_sum", metrics.GaugeKind, help+" The sum of all partitions of the topic.")
	for _, q := range queues {
		const groupLabel = "group"
		writeSums(w, groupLabel, slices.All(q.Lags), func(l Lag) int64 { return l.Lag })
	}
}
