package replica

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// counterKind is the index of one of the counters that each topic has. They correspond to Kafka's BrokerTopicMetrics.
type counterKind int

const (
	messagesIn counterKind = iota
	bytesIn
	produceRequests
	failedProduceRequests
	bytesRejected
	producedConversions
	bytesOut
	fetchRequests
	failedFetchRequests
	fetchedConversions
	numCounters // how many there are
)

// traffic counts what clients do with one topic. Each partition of the topic has a pointer to it, so a request needs no lookup by
// the topic's name.
type traffic struct {
	byKind     [numCounters]metrics.Counter // indexed by counterKind, as in byKind[bytesIn]
	partitions int                          // how many partitions use it; guarded by topics.mu
}

// topics has the traffic of all topics with partitions here.
type topics struct {
	mu   sync.Mutex // held when a partition comes or goes, and to list the topics
	all  map[string]*traffic
	gone [numCounters]int64 // the counts of topics that have left this broker, so that the sums never decrease
}

// join returns the traffic of a topic, for one more partition.
func (t *topics) join(name string) *traffic {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.all == nil {
		t.all = map[string]*traffic{}
	}
	counters := t.all[name]
	if counters == nil {
		counters = &traffic{}
		t.all[name] = counters
	}
	counters.partitions++
	return counters
}

// leave undoes join. The topic's counters end with its last partition.
func (t *topics) leave(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	counters := t.all[name]
	counters.partitions--
	if counters.partitions > 0 {
		return
	}
	delete(t.all, name)
	for i := range counters.byKind {
		t.gone[i] += counters.byKind[i].Value()
	}
}

type namedTraffic struct {
	topic  string
	labels metrics.Labels
	*traffic
}

// snapshot returns the traffic of each topic, and the sums of topics that have left.
func (t *topics) snapshot() (all map[string]*traffic, gone [numCounters]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.all), t.gone
}

// list returns the traffic of each topic in the order of the names, and the sums of topics that have
// left.
func (t *topics) list() ([]namedTraffic, [numCounters]int64) {
	all, gone := t.snapshot()
	list := make([]namedTraffic, 0, len(all))
	for name, counters := range all {
		list = append(list, namedTraffic{topic: name, labels: metrics.NewLabels("topic", name), traffic: counters})
	}
	slices.SortFunc(list, func(a, b namedTraffic) int { return strings.Compare(a.topic, b.topic) })
	return list, gone
}

// refusals count records that were refused because of their content, in all topics.
type refusals struct {
	wrongChecksum, wrongOffset, withoutKey metrics.Counter
}

// firstBatchMagic is the first message format with record batches. Messages of earlier formats are
// converted.
const firstBatchMagic = 2

// isConverted reports whether records have an older format than the log. All formats have their magic
// byte at the same position.
func isConverted(records []byte) bool {
	const magicAt = 16
	return len(records) > magicAt && records[magicAt] < firstBatchMagic
}

// countAppend counts an append that has succeeded. bytes is its size, and converted is the result of isConverted.
func (t *traffic) countAppend(bytes int, converted bool, result *AppendResult) {
	counters := &t.byKind
	counters[produceRequests].Inc()
	if result.BaseOffset < 0 {
		return // there was no record
	}
	records := result.LastOffset - result.BaseOffset + 1
	counters[messagesIn].Add(records)
	counters[bytesIn].Add(int64(bytes))
	if converted {
		counters[producedConversions].Add(records)
	}
}

// countRefusal counts a failed append of this many bytes. brokerWide has the counters that the topics share.
func (t *traffic) countRefusal(bytes int, err error, brokerWide *refusals) {
	t.byKind[produceRequests].Inc()
	var invalid *record.InvalidRecordError
	switch {
	case errors.Is(err, kerr.MessageTooLarge):
		t.byKind[bytesRejected].Add(int64(bytes))
	case errors.Is(err, kerr.CorruptMessage):
		brokerWide.wrongChecksum.Inc()
	case errors.As(err, &invalid):
		brokerWide.withoutKey.Add(int64(invalid.KeysMissing))
	case errors.Is(err, kerr.InvalidRecord): // the batch as a whole is invalid, for example because its offsets do not match its count
		brokerWide.wrongOffset.Inc()
	}
	if isFailure(err) {
		t.byKind[failedProduceRequests].Inc()
	}
}

// notFailures are errors after which a client looks for the new leader, or that the client itself has
// caused. As in Kafka, requests with them do not count as failed.
var notFailures = []error{
	kerr.UnknownTopicOrPartition, kerr.NotLeaderForPartition, kerr.UnknownLeaderEpoch, kerr.FencedLeaderEpoch, kerr.InconsistentTopicID,
	kerr.OffsetOutOfRange, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.CorruptMessage, kerr.InvalidTopicException,
}

func isFailure(err error) bool {
	return !slices.ContainsFunc(notFailures, func(known error) bool { return errors.Is(err, known) })
}

// CountSent counts a response to a Fetch request that has this many bytes of the partition's records. replicaID is that of the
// request. Bytes for a follower also count towards the replication throttle, if that applies to the partition.
func (p *Partition) CountSent(bytes int, replicaID int32) {
	p.traffic.byKind[fetchRequests].Inc()
	switch {
	case bytes == 0:
	case replicaID == Consumer:
		p.traffic.byKind[bytesOut].Add(int64(bytes))
	default:
		p.shared.replicatedOut.Add(int64(bytes))
		if throttle := p.shared.throttles.Leader; throttle.Limited() && p.tracker.throttled(p.roleState.Load()) {
			throttle.Record(bytes, time.Now())
		}
	}
}

// CountConverted counts records that were converted to an older format for a consumer.
func (p *Partition) CountConverted(records int) {
	p.traffic.byKind[fetchedConversions].Add(int64(records))
}

// Activity calls yield for each topic that has partitions on this broker and that clients have used, with the bytes that they
// have produced (in) and fetched (out). It returns the number of records that clients have produced to all topics.
func (r *Replicas) Activity(yield func(topic string, in, out int64)) (records int64) {
	all, gone := r.shared.topics.snapshot()
	records = gone[messagesIn]
	for name, t := range all {
		records += t.byKind[messagesIn].Value()
		in := t.byKind[bytesIn].Value()
		out := t.byKind[bytesOut].Value()
		if in > 0 || out > 0 {
			yield(name, in, out)
		}
	}
	return records
}
