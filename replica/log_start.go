package replica

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// This file tells the coordinators of groups and "gracchus doctor" what consumers have missed at the start of a log.

// maxMisses is how many fetches of deleted records a partition remembers.
const maxMisses = 32

// miss is a fetch of deleted records.
type miss struct {
	replicastatus.Miss // without its age
	at                 time.Time
}

// NoteMiss takes a consumer's fetch that has failed with kerr.OffsetOutOfRange. It remembers the fetch if records from its offset on
// are deleted. Of equal fetches, the first one counts.
func (p *Partition) NoteMiss(offset int64, clientID string) {
	log, err := p.Log()
	if err != nil {
		return
	}
	start := log.StartOffset()
	if offset < 0 || offset >= deletedRecordsEnd(log, start) {
		return
	}
	added := replicastatus.Miss{Offset: offset, LogStart: start, Client: replicastatus.ClientSetOf(clientID)}
	for {
		old := p.misses.Load()
		var kept []miss
		if old != nil {
			kept = (*old)[max(len(*old)+1-maxMisses, 0):]
		}
		if slices.ContainsFunc(kept, func(m miss) bool { return m.Miss == added }) {
			return
		}
		next := append(slices.Clip(kept), miss{Miss: added, at: time.Now()})
		if p.misses.CompareAndSwap(old, &next) {
			return
		}
	}
}

// deletedRecordsEnd returns the offset after the last deleted record below start, not counting transaction markers. It is 0 for a topic
// that is only compacted, and for a mirror's copy.
func deletedRecordsEnd(log *commitlog.Log, start int64) int64 {
	if cfg := log.Config(); !cfg.Delete || mirrorconfig.State(cfg.MirrorState).IsCopy() {
		return 0
	}
	return log.Retention.RecordsEnd(start)
}

// LogStart describes the deleted records of a partition. It fails if this broker does not lead the partition.
func (r *Replicas) LogStart(tp protocol.TopicPartition) (replicastatus.LogStart, error) {
	p, log, err := r.ledLog(tp)
	if err != nil {
		return replicastatus.LogStart{}, err
	}
	report := replicastatus.LogStart{RecordsEnd: deletedRecordsEnd(log, log.StartOffset())}
	if misses := p.misses.Load(); misses != nil {
		for _, m := range *misses {
			m.AgeMS = time.Since(m.at).Milliseconds()
			report.Misses = append(report.Misses, m.Miss)
		}
	}
	return report, nil
}

// RecordsEnd returns the offset after the last record below the high watermark. It fails if this broker does not lead the
// partition, or if its disk hangs.
func (r *Replicas) RecordsEnd(tp protocol.TopicPartition) (int64, error) {
	p, log, err := r.ledLog(tp)
	if err != nil {
		return 0, err
	}
	if err := p.roleState.checkDisk(log); err != nil {
		return 0, err
	}
	return log.Retention.RecordsEnd(log.HighWatermark()), nil
}

// ledLog returns a partition that this broker leads, and its log.
func (r *Replicas) ledLog(tp protocol.TopicPartition) (*Partition, *commitlog.Log, error) {
	p, err := r.Partition(tp)
	if err != nil {
		return nil, nil, err
	}
	role := p.roleState.Load()
	return p, role.log, role.checkLeader(tp, NoEpoch)
}
