package mirror

import (
	"cmp"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/copier"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
)

// leader is this broker's work for one partition of a mirror, during one leadership. The leader's job depends on the topic's
// mirrorconfig.State:
//
//	state                    job
//	Following                copy the source's records
//	Stopping, then Promoted  end the copy, for a promotion
//	DrillStarting, Drill     end the copy, for a drill
//	Fenced                   end the copy
//	Discarding, DrillEnding  truncate the records that the source lacks; the next state is Following
//
// The states of package mirrorstatus are different: they are what a leader reports about its partition.
type leader struct {
	leadership replica.Leadership

	// Guarded by Manager.mu.
	copier        *copier.Copier
	partitionCopy *copier.Partition // nil if the mirror is not defined, or the topic has not followed in this leadership
	ending        *copyEnding       // nil until the leader begins to end the copy
	drill         *drillLag         // the lag behind the source; nil unless the copy was ended for a drill
	truncation    *truncation       // nil unless the topic is discarding
}

// isObsolete reports whether the Manager must replace l with a new leader. A leader only moves forward: once it has begun to end
// the copy or to truncate, it cannot copy again, or end a second copy. state is the topic's current state.
func (l *leader) isObsolete(state mirrorconfig.State) bool {
	if l.truncation != nil { // this leader serves only the truncation
		return !state.IsDiscarding()
	}
	if l.ending == nil { // it has not begun to end the copy, so it can still take on any job
		return false
	}
	if state.ExpectsSource() { // the job is now to copy again, or to truncate
		return true
	}
	// Each drill must end the copy anew. Usually the test above has replaced the leader between two drills. But a broker can miss
	// states: it may end the copy in the state Drill, and next see the DrillStarting of the following drill.
	endedForThisDrill := l.ending.stateAtStart == mirrorconfig.DrillStarting
	return state == mirrorconfig.DrillStarting && !endedForThisDrill
}

// setCopier hands the partition to a copier. c is nil if nothing is to be copied, for example because the mirror is not defined.
func (l *leader) setCopier(c *copier.Copier) {
	if c == l.copier {
		return
	}
	l.stopFetching()
	l.copier = c
	l.partitionCopy = nil
	if c != nil {
		l.partitionCopy = c.Add(l.leadership)
	}
}

// stopFetching stops copying records. It keeps l.partitionCopy, whose last status is still reported.
func (l *leader) stopFetching() {
	if l.partitionCopy != nil {
		l.partitionCopy.Close()
	}
}

func (l *leader) close() {
	l.stopFetching()
	if l.ending != nil {
		l.ending.cancel()
	}
	if l.truncation != nil {
		l.truncation.cancel()
	}
}

// stopReason returns why the copy of the partition has stopped by itself: "diverged" or "stale", or "" if it has not stopped.
// The topic setting mirrorconfig.TopicStopped stores this reason across leaderships. If this leader has not copied, the result is
// the stored reason. The caller holds Manager.mu.
func (l *leader) stopReason(cfg *config.Topic) string {
	stored := cfg.MirrorStopped[l.leadership.Partition().TopicPartition().Partition]
	if l.partitionCopy == nil {
		return stored
	}
	return l.partitionCopy.StopMark(stored)
}

// copyReport returns the status of the copy. The caller holds Manager.mu.
func (l *leader) copyReport() mirrorstatus.Partition {
	if l.partitionCopy == nil {
		return mirrorstatus.Partition{
			State:     mirrorstatus.Retrying,
			Reason:    "the mirror is not defined; run gracchus mirror create",
			SourceEnd: -1,
		}
	}
	return l.partitionCopy.Report()
}

// report returns the partition's status and the name of its mirror. The name is empty if there is nothing to report. The
// caller holds Manager.mu.
func (l *leader) report() (s mirrorstatus.Partition, mirror string) {
	log, err := l.leadership.Log()
	if err != nil {
		return s, ""
	}
	s = l.copyReport()
	cfg := log.Config()
	p := l.leadership.Partition()
	// Read the epoch before the offsets, so that a report from before a truncation has the old epoch.
	_, s.LeaderEpoch = p.Leader()
	s.Copied = l.leadership.MirroredEnd()
	switch state := mirrorconfig.State(cfg.MirrorState); {
	case state.IsDiscarding():
		l.truncation.describe(&s, log) // accepts a nil receiver, like l.ending.describe
	case l.isObsolete(state): // the Manager is about to replace l
		s.State = mirrorstatus.Starting
		s.Reason = ""
	case state != mirrorconfig.Following:
		s.Stopped = l.stopReason(cfg)
		l.ending.describe(&s, state, log)
		if l.drill != nil && state.InDrill() {
			l.drill.describe(&s, time.Now())
		}
	}
	// Report Starting while the log lacks a lost tail. The offsets of groups are then not copied. Copying them would set them back to
	// the end of the shortened log.
	if _, lacks := l.leadership.LostTail(); lacks && s.State == mirrorstatus.Following {
		s.State = mirrorstatus.Starting
		s.Reason = cmp.Or(s.Reason, "the leader copies the records again that this cluster may have lost")
	}
	s.Partition = p.TopicPartition().Partition
	s.Start = log.StartOffset()
	s.End = log.HighWatermark()
	// A topic that existed here before it began to follow may have deleted old records that the source still has. s.Older counts
	// the source's offsets below the log start here.
	existedBeforeMirror := cfg.MirrorCreatedMS == 0 // only a topic that the mirror has created has this time
	if s.State == mirrorstatus.Following && existedBeforeMirror {
		s.Older = max(s.Start-s.SourceStart, 0)
	}
	_, s.OpenTransaction = log.Producers.OpenSince()
	return s, cfg.Mirror
}
