package replica

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// trafficFamilies has the metric name and the help text of each counter of a topic.
var trafficFamilies = [numCounters]struct{ name, help string }{
	messagesIn:      {"messagesin", "Records that producers appended."},
	bytesIn:         {"bytesin", "Bytes that producers sent."},
	produceRequests: {"totalproducerequests", "Produce requests."},
	failedProduceRequests: {"failedproducerequests",
		"Produce requests that failed, without those that went to the wrong broker or were too large."},
	bytesRejected:       {"bytesrejected", "Bytes that were refused because a batch was too large."},
	producedConversions: {"producemessageconversions", "Records that were converted from an older format."},
	bytesOut:            {"bytesout", "Bytes that consumers fetched, without replication."},
	fetchRequests:       {"totalfetchrequests", "Responses to Fetch requests of consumers and followers."},
	failedFetchRequests: {"failedfetchrequests",
		"Fetch requests that failed, without those that went to the wrong broker or asked for a wrong offset."},
	fetchedConversions: {"fetchmessageconversions", "Records that were converted to an older format."},
}

// WriteMetrics writes the metrics of topics, partitions, their logs and replication. It takes no lock
// that requests need. controller says whether this broker is the controller.
func (r *Replicas) WriteMetrics(w *metrics.Writer, controller bool) {
	r.writeTraffic(w)
	rows := r.rows(w.WantsPartitions())
	r.writeSums(w, rows)
	r.writeFollowing(w, rows)
	if !w.WantsPartitions() {
		return
	}
	writePartitions(w, rows)
	// Some series about a partition must exist only once in the whole cluster, so its leader writes them. For a partition without
	// a leader, the controller writes them.
	var withoutLeader []leaderless
	if controller {
		withoutLeader = r.leaderless()
	}
	r.writeForCluster(w, rows, withoutLeader)
}

// writeTraffic writes the counters of each topic, their totals, and the counters of the broker as a whole.
func (r *Replicas) writeTraffic(w *metrics.Writer) {
	list, sums := r.shared.topics.list() // sums begins with the counts of the topics that have left this broker
	for i, family := range trafficFamilies {
		w.Family("kafka_server_brokertopicmetrics_"+family.name+"_total", metrics.CounterKind,
			family.help+" Without a topic: all topics together.")
		for _, t := range list {
			n := t.byKind[i].Value()
			sums[i] += n
			w.IntOf(n, t.labels)
		}
		w.Int(sums[i])
	}
	s := r.shared
	w.Counter("kafka_server_brokertopicmetrics_replicationbytesin_total",
		"Bytes that were replicated from other leaders.", s.replicatedIn.Value())
	w.Counter("kafka_server_brokertopicmetrics_replicationbytesout_total",
		"Bytes that followers replicated from here.", s.replicatedOut.Value())
	w.Counter("kafka_server_brokertopicmetrics_invalidoffsetorsequencerecords_total",
		"Batches that were refused because of wrong offsets or sequence numbers.", s.refusals.wrongOffset.Value())
	w.Counter("kafka_server_brokertopicmetrics_invalidmessagecrcrecords_total",
		"Batches that were refused because of a wrong checksum.", s.refusals.wrongChecksum.Value())
	w.Counter("kafka_server_brokertopicmetrics_nokeycompactedtopicrecords_total",
		"Records without a key that compacted topics refused.", s.refusals.withoutKey.Value())
	w.Counter("kafka_server_replicamanager_isrshrinks_total", "Times that an in-sync set shrank.", s.isrCounters.shrinks.Value())
	w.Counter("kafka_server_replicamanager_isrexpands_total", "Times that an in-sync set grew.", s.isrCounters.expands.Value())
	w.Counter("kafka_server_replicamanager_failedisrupdates_total",
		"Changes of an in-sync set that the controller refused.", s.isrCounters.failures.Value())
}

// row is a partition with its role at one moment. The fields log, isr, replicas and goneErr come from the embedded role.
type row struct {
	*Partition
	*role
	leads  bool
	labels metrics.Labels // the labels of the partition's series; Replicas.rows sets them only on request
}

// rows returns the partitions, including those in failed directories. If withLabels is true, they are sorted and have labels.
func (r *Replicas) rows(withLabels bool) []row {
	rows := make([]row, 0, r.table.len())
	for p := range r.table.all() {
		role := p.roleState.Load()
		if role.log != nil || errors.Is(role.goneErr, kerr.KafkaStorageError) {
			rows = append(rows, row{Partition: p, role: role, leads: role.leads()})
		}
	}
	if withLabels {
		slices.SortFunc(rows, func(a, b row) int { return a.tp.Compare(b.tp) })
		for i := range rows {
			tp := &rows[i].tp
			rows[i].labels = metrics.NewLabels("partition", strconv.Itoa(int(tp.Partition)), "topic", tp.Topic)
		}
	}
	return rows
}

// spare returns how many in-sync replicas there are above min.insync.replicas.
func (r *row) spare() int {
	return len(r.isr) - r.minInSync()
}

// writeSums writes the gauges that count or sum up this broker's partitions.
func (r *Replicas) writeSums(w *metrics.Writer, rows []row) {
	var leaders, offline, under, underMin, atMin, reassigned, producers, oldestTxnAgeMS int64
	now := time.Now().UnixMilli()
	for i := range rows {
		p := &rows[i]
		if p.goneErr != nil {
			offline++
			continue
		}
		producers += p.log.Producers.Count()
		if !p.leads {
			continue
		}
		leaders++
		under += toInt(len(p.isr) < len(p.replicas))
		underMin += toInt(p.spare() < 0)
		atMin += toInt(p.spare() == 0)
		reassigned += toInt(p.reassigned)
		if since, open := p.log.Producers.OpenSince(); open {
			oldestTxnAgeMS = max(oldestTxnAgeMS, now-since)
		}
	}
	w.Gauge("kafka_server_replicamanager_partitioncount", "Partitions with a replica here.", int64(len(rows)))
	w.Gauge("kafka_server_replicamanager_leadercount", "Partitions that this broker leads.", leaders)
	w.Gauge("kafka_server_replicamanager_offlinereplicacount", "Replicas here that are in a failed log directory.", offline)
	w.Gauge("kafka_server_replicamanager_underreplicatedpartitions",
		"Partitions that this broker leads and of which a replica is not in sync.", under)
	w.Gauge("kafka_server_replicamanager_underminisrpartitioncount",
		"Partitions that this broker leads and that have fewer in-sync replicas than min.insync.replicas.", underMin)
	w.Gauge("kafka_server_replicamanager_atminisrpartitioncount",
		"Partitions that this broker leads and that have exactly min.insync.replicas in-sync replicas.", atMin)
	w.Gauge("kafka_server_replicamanager_reassigningpartitions",
		"Partitions that this broker leads and of which replicas are being moved.", reassigned)
	w.Gauge("kafka_server_replicamanager_produceridcount", "Producers whose sequence numbers are kept.", producers)
	w.Family("gracchus_oldest_open_transaction_age_seconds", metrics.GaugeKind,
		"Age of the oldest transaction that is open in a partition that this broker leads; 0 if none is.")
	w.Float(float64(oldestTxnAgeMS) / 1000)
}

// replicaClient is the value of the label clientId in Kafka's metrics of followers.
const replicaClient = "Replica"

// writeFollowing writes the gauges about the partitions that this broker replicates from their leaders.
func (r *Replicas) writeFollowing(w *metrics.Writer, rows []row) {
	var lag, failing int64
	for i := range rows {
		if p := &rows[i]; p.following() {
			lag = max(lag, p.replicator.lag.Load())
			failing += toInt(p.replicator.failing.Load())
		}
	}
	w.Gauge("kafka_server_replicafetchermanager_maxlag",
		"How many records the follower here that is furthest behind lacks.", lag, "clientId", replicaClient)
	w.Gauge("kafka_server_replicafetchermanager_failedpartitionscount",
		"Partitions that cannot be replicated from their leader at present.", failing, "clientId", replicaClient)
	w.Family("kafka_server_replicafetchermanager_minfetchrate", metrics.GaugeKind,
		"Requests per second to the leader that is asked least often.")
	w.Float(r.fetchers.slowest(time.Now()), "clientId", replicaClient)
}

// slowest returns the requests per second of the slowest fetcher, 0 if there is none.
func (pool *fetcherPool) slowest(now time.Time) (rate float64) {
	if pool == nil {
		return 0
	}
	pool.mu.Lock()
	defer pool.mu.Unlock()
	first := true
	for f := range pool.all() {
		own := f.rate.PerSecond(now, float64(f.requests.Value()))
		hasPartitions := f.numPartitions.Load() > 0
		if hasPartitions && (first || own < rate) {
			rate = own
			first = false
		}
	}
	return rate
}

func toInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
