package replica

import (
	"strconv"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// writePartitions writes the metrics of each partition on this broker. A row is a partition with its role at one moment. Its method
// spare returns the number of in-sync replicas minus min.insync.replicas.
func writePartitions(w *metrics.Writer, rows []row) {
	gauge := func(name, help string, value func(*row) int64) {
		w.Family(name, metrics.GaugeKind, help)
		for i := range rows {
			if p := &rows[i]; p.goneErr == nil {
				w.IntOf(value(p), p.labels)
			}
		}
	}
	// As in Kafka, followers write 0 for what only the leader knows.
	ofLeader := func(name, help string, value func(*row) int64) {
		gauge(name, help, func(p *row) int64 {
			if !p.leads {
				return 0
			}
			return value(p)
		})
	}
	ofLeader("kafka_cluster_partition_replicascount",
		"Replicas of a partition that this broker leads.",
		func(p *row) int64 { return int64(len(p.replicas)) })
	ofLeader("kafka_cluster_partition_insyncreplicascount",
		"In-sync replicas of a partition that this broker leads.",
		func(p *row) int64 { return int64(len(p.isr)) })
	ofLeader("kafka_cluster_partition_underreplicated",
		"1 if this broker leads the partition and a replica is not in sync.",
		func(p *row) int64 { return toInt(len(p.isr) < len(p.replicas)) })
	ofLeader("kafka_cluster_partition_underminisr",
		"1 if this broker leads the partition and it has fewer in-sync replicas than min.insync.replicas.",
		func(p *row) int64 { return toInt(p.spare() < 0) })
	ofLeader("kafka_cluster_partition_atminisr",
		"1 if this broker leads the partition and it has exactly min.insync.replicas in-sync replicas.",
		func(p *row) int64 { return toInt(p.spare() == 0) })
	gauge("kafka_cluster_partition_laststableoffsetlag", "Committed records that open transactions keep from consumers.", func(p *row) int64 {
		return max(p.log.HighWatermark()-p.log.LastStableOffset(), 0)
	})
	gauge("kafka_log_log_size", "Size of the log in bytes.", func(p *row) int64 { return p.log.Size() })
	gauge("kafka_log_log_logstartoffset", "First offset of the log.", func(p *row) int64 { return p.log.StartOffset() })
	gauge("kafka_log_log_logendoffset", "Offset that the next record gets.", func(p *row) int64 { return p.log.EndOffset() })
	gauge("kafka_log_log_numlogsegments", "Segments of the log.", func(p *row) int64 { return int64(p.log.SegmentCount()) })
}

// leaderless is a partition of the cluster without a leader.
type leaderless struct {
	topic, number string
	*cluster.Partition
}

func (r *Replicas) leaderless() (list []leaderless) {
	for t, p := range r.shared.view.Snapshot().Leaderless() {
		list = append(list, leaderless{topic: t.Name, number: strconv.Itoa(int(p.ID)), Partition: p})
	}
	return list
}

// writeForCluster writes the metrics that the program kafka_exporter has, under its names. They describe the whole cluster, so
// each series must come from one broker only: the leader of the partition. The controller writes the series of the partitions
// without a leader. noLeader lists these on the controller, and is empty on other brokers.
func (r *Replicas) writeForCluster(w *metrics.Writer, rows []row, noLeader []leaderless) {
	ofLeader := func(name, help string, value func(*row) int64) {
		w.Family("kafka_topic_partition_"+name, metrics.GaugeKind, help)
		for i := range rows {
			if p := &rows[i]; p.leads {
				w.IntOf(value(p), p.labels)
			}
		}
	}
	// ofAll is like ofLeader, but also writes a series for each partition in noLeader.
	ofAll := func(name, help string, value func(isr, replicas int) int64) {
		ofLeader(name, help, func(p *row) int64 { return value(len(p.isr), len(p.replicas)) })
		for _, p := range noLeader {
			w.Int(value(len(p.ISR), len(p.Replicas)), "partition", p.number, "topic", p.topic)
		}
	}
	ofLeader("current_offset", "High watermark of the partition, also after a gap that no record follows.",
		func(p *row) int64 { return p.log.HighWatermark() })
	ofLeader("oldest_offset", "Start of the partition.", func(p *row) int64 { return p.log.StartOffset() })
	ofLeader("leader", "Id of the leader.", func(*row) int64 { return int64(r.shared.broker) })
	ofLeader("leader_is_preferred", "1 if the preferred replica leads.", func(p *row) int64 {
		return toInt(len(p.replicas) > 0 && p.replicas[0] == r.shared.broker)
	})
	ofAll("replicas", "Replicas of the partition.", func(_, replicas int) int64 { return int64(replicas) })
	ofAll("in_sync_replica", "In-sync replicas of the partition.", func(isr, _ int) int64 { return int64(isr) })
	ofAll("under_replicated_partition", "1 if a replica is not in sync.", func(isr, replicas int) int64 { return toInt(isr < replicas) })
}
