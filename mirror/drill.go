package mirror

import (
	"cmp"
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// In a drill, a topic copies nothing. The lag behind the source is usually known from the fetch responses, but there are none
// in a drill. So the partition's leader polls the source for its offsets.

// drillLag has what the polls have found.
type drillLag struct {
	sourceStart, sourceEnd int64
	completeAt             time.Time // when the partition last had all records of the source
	complete               bool      // the partition had all records at the last poll
	problem                string    // the problem that the last poll found, or ""
}

// newDrillLag starts from the last report of the copy before the drill.
func newDrillLag(last mirrorstatus.Partition, now time.Time) *drillLag {
	return &drillLag{
		sourceStart: last.SourceStart,
		sourceEnd:   last.SourceEnd,
		completeAt:  now.Add(-time.Duration(last.LagMS) * time.Millisecond),
		complete:    last.Lag() == 0,
	}
}

// update records the result of a poll that began at the given time. theirs is the source's log, and copied is the offset at
// which the copied records end here.
func (d *drillLag) update(theirs source.Log, copied int64, at time.Time) {
	if theirs.Err != nil {
		d.sourceEnd = -1 // unknown
		d.complete = false
		d.problem = theirs.Err.Error()
		return
	}
	d.sourceStart = theirs.Start
	d.sourceEnd = theirs.HighWatermark
	d.problem = ""
	if theirs.Start > copied {
		d.problem = "the source has deleted records that were not copied before the drill, and goes on deleting; end the drill"
	}
	// Nothing is left to copy if the source has no records beyond the copied ones, or if its log is empty.
	d.complete = theirs.HighWatermark <= max(copied, theirs.Start)
	if d.complete {
		d.completeAt = at
	}
}

// describe sets the lag in the partition's status.
func (d *drillLag) describe(s *mirrorstatus.Partition, now time.Time) {
	lag := now.Sub(d.completeAt)
	// The polls come every roundInterval. A partition that was complete at the last one has no lag, unless the next is overdue.
	if d.complete && lag < 2*roundInterval {
		lag = 0
	}
	s.SourceStart = d.sourceStart
	s.SourceEnd = d.sourceEnd
	s.LagMS = lag.Milliseconds()
	s.Trend = nil // it would say how fast the copy catches up, but nothing is copied
	s.Reason = cmp.Or(s.Reason, d.problem)
}

// watchDrill keeps the lag of a mirror's partitions in a drill up to date, until ctx ends. It ignores failed requests, because
// the mirror's other periodic work (task.go) already reports an unreachable source.
func (m *Manager) watchDrill(ctx context.Context, from source.Config) {
	client := &source.Client{Config: from}
	defer client.Close()
	async.Every(ctx, roundInterval, func(time.Time) {
		leaders, ids := m.inDrill(from.Mirror)
		if len(leaders) == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, roundTimeout)
		defer cancel()
		asked := time.Now()
		logs, err := client.Bounds(ctx, ids)
		if err != nil {
			return
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		for tp, theirs := range logs { // logs has only partitions of ids
			l := leaders[tp] // l.drill, once set, stays set for the life of l
			l.drill.update(theirs, l.leadership.MirroredEnd(), asked)
		}
	})
}

// inDrill finds the mirror's partitions that this broker leads and that are in a drill. The first map has the Manager's state
// for each of them, and the second map has their topic ids.
func (m *Manager) inDrill(mirror string) (map[protocol.TopicPartition]*leader, map[protocol.TopicPartition]protocol.TopicID) {
	leaders, ids := map[protocol.TopicPartition]*leader{}, map[protocol.TopicPartition]protocol.TopicID{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ofTopic := range m.leaders {
		for _, l := range ofTopic {
			if l.drill == nil {
				continue
			}
			log, err := l.leadership.Log()
			if err == nil && log.Config().Mirror == mirror && log.MirrorState() == mirrorconfig.Drill {
				p := l.leadership.Partition()
				leaders[p.TopicPartition()] = l
				ids[p.TopicPartition()] = p.TopicID()
			}
		}
	}
	return leaders, ids
}
