package machine

import (
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// The relay and its targets can each lose the end of their logs. This file decides when a lane must inspect its target before it sends:
//
//   - The target has receipts, and a leadership (topic id and leader epoch) that the lane has not inspected. It may have lost records.
//   - The relay's own log has a gap (state.Doubt). The target may hold forwarded records of which the state knows nothing. An
//     inspection that looks for those is a "search".
//
// The receipts of one target form its "chain". repair.go acts on the findings.

const (
	// clockMarginMS allows for the clock of a target that sets the timestamps itself, and for that of an earlier leader.
	clockMarginMS = 10_000
	// maxUninspectedMS is how long a target that cannot be inspected keeps the cleaner from deleting originals.
	maxUninspectedMS = 3_600_000
)

// inspectionState is the part of a lane that concerns inspections.
type inspectionState struct {
	leadership Leadership // in this one, the target was found to have all that its receipts list
	isCurrent  bool       // that leadership still holds, so the target has lost nothing
	isSearched bool       // it was searched for the forwarded records of lost steps
	dueSinceMS int64      // since when an inspection is due, or 0
	finding    *Finding   // waits for the next Step
	// recordedLoss is the last Loss that the caller has recorded.
	recordedLoss Loss
}

// startInspections activates the lanes that must inspect their targets, also if they have nothing to send.
func (d *dispatcher) startInspections(nowMS int64) {
	if d.targetsChanged {
		d.targetsChanged = false
		for chain := range d.state.Receipts.All() {
			d.activateIfInspectionIsDue(chain.Target, nowMS)
		}
	}
	if !d.state.Receipts.Doubt.Exists() {
		return
	}
	allSearched := true
	for _, target := range d.possibleTargets() {
		if l := d.activateIfInspectionIsDue(target, nowMS); d.mustSearch(l) {
			allSearched = false
		}
	}
	if allSearched {
		d.state.Receipts.SetDoubt(state.Doubt{})
	}
}

func (d *dispatcher) activateIfInspectionIsDue(target protocol.TopicPartition, nowMS int64) *lane {
	l := d.laneOf(target)
	if d.inspectionIsDue(l, nowMS) && !l.active {
		l.active = true
		d.runnable = append(d.runnable, l)
	}
	return l
}

// possibleTargets returns the partitions to which lost steps may have forwarded records. Some are listed twice.
func (d *dispatcher) possibleTargets() (targets []protocol.TopicPartition) {
	settings := d.router.settings
	topics := []string{settings.AlternateTopic, settings.CheckTopic, settings.FailedTopic}
	for _, route := range settings.Routes {
		topics = append(topics, route.Target)
	}
	for q := range d.state.Queues.All() {
		targets = append(targets, q.Target)
		if q.Target.Partition == state.Unassigned {
			topics = append(topics, q.Target.Topic)
		}
	}
	for _, topic := range topics {
		partitions := d.router.partitions(topic)
		if partitions == 0 {
			targets = append(targets, protocol.TopicPartition{Topic: topic, Partition: state.Unassigned})
		}
		for p := range partitions {
			targets = append(targets, protocol.TopicPartition{Topic: topic, Partition: p})
		}
	}
	return targets
}

// mustSearch reports whether a target must still be searched for the forwarded records of lost steps. For an unknown topic that
// means to find out whether it exists.
func (d *dispatcher) mustSearch(l *lane) bool {
	if !d.state.Receipts.Doubt.Exists() || l.inspection.isSearched || l.target.Topic == "" {
		return false
	}
	return l.target.Partition != state.Unassigned || d.router.partitions(l.target.Topic) == 0
}

// inspectionIsDue reports whether a lane must inspect its target.
func (d *dispatcher) inspectionIsDue(l *lane, nowMS int64) bool {
	in := &l.inspection
	current, isKnown := d.leadership(l.target)
	if d.state.Receipts.Get(l.target) == nil { // the target has nothing to lose
		in.leadership = current
		in.isCurrent = true
	} else if !isKnown || current != in.leadership {
		in.isCurrent = false
	}
	if in.isCurrent && !d.mustSearch(l) {
		in.dueSinceMS = 0
		return false
	}
	if in.dueSinceMS == 0 {
		in.dueSinceMS = nowMS
	}
	return true
}

// inspectFirst goes on with the inspection of a runnable lane. maySend is true if none is due any more.
func (d *dispatcher) inspectFirst(l *lane, nowMS int64, e *Effects) (maySend bool, err error) {
	if l.inspection.finding != nil {
		isDone, err := d.repairer.apply(l, nowMS, e)
		if errors.Is(err, errRefusalToCome) {
			l.inspection.finding = nil
			d.postponeInspection(l, err, nowMS)
			return false, nil
		}
		if err != nil || !isDone {
			return false, err
		}
		e.wakeAt(nowMS) // this may have been the last search
	}
	if !d.inspectionIsDue(l, nowMS) {
		return true, nil
	}
	if d.mustSearch(l) && !d.isReadyToSearch(l, nowMS) {
		d.runnable = append(d.runnable, l)
		return false, nil
	}
	e.Inspections = append(e.Inspections, d.inspectionOf(l))
	return false, nil
}

// isReadyToSearch reports whether the records that lost steps may have forwarded are in the lane's queue again, so that a search can
// take them out.
func (d *dispatcher) isReadyToSearch(l *lane, nowMS int64) bool {
	unassigned := protocol.TopicPartition{Topic: l.target.Topic, Partition: state.Unassigned}
	awaitsRecords := l.target != unassigned && d.state.Queues.Get(unassigned) != nil && d.router.partitions(l.target.Topic) > 0
	return !awaitsRecords && !d.isCatchingUp(nowMS)
}

// isCatchingUp reports whether records from before a gap are still unread, or were due before this leadership and still wait.
func (d *dispatcher) isCatchingUp(nowMS int64) bool {
	doubt := d.state.Receipts.Doubt
	if !doubt.Exists() {
		return false
	}
	_, next, hasNext := d.state.Records.Next()
	isOverdue := hasNext && next.Due < min(d.loadedMS, nowMS)-d.limits.TickMS
	return d.state.Position < doubt.GapEnd || isOverdue
}

func (d *dispatcher) inspectionOf(l *lane) Inspection {
	in := Inspection{Target: l.target, sourcePrefix: []byte(d.batchBuilder.sourcePrefix)}
	in.Leadership, in.IsKnown = d.leadership(l.target)
	chain := d.state.Receipts.Get(l.target)
	if chain != nil && chain.TopicID == in.Leadership.TopicID {
		in.Epoch = chain.Newest.Epoch
		in.End = chain.Newest.End
	}
	if d.mustSearch(l) {
		sinceMS := d.state.Receipts.Doubt.SinceMS
		if q := d.state.Queues.Get(l.target); q != nil && q.Open.Count > 0 && chain != nil {
			sinceMS = min(sinceMS, chain.OpenedMS)
		}
		in.SinceMS = max(sinceMS-clockMarginMS, 1)
	}
	return in
}

// inspected takes the result of an inspection.
func (d *dispatcher) inspected(f *Finding, nowMS int64) {
	l := d.lanes[f.Target]
	if f.Err == nil {
		l.inspection.finding = f
		d.runnable = append(d.runnable, l)
		return
	}
	d.postponeInspection(l, f.Err, nowMS)
}

func (d *dispatcher) postponeInspection(l *lane, cause error, nowMS int64) {
	l.blameTarget()
	d.pause(l, fmt.Errorf("find out which copies %s has: %w", l.target.Topic, cause), nowMS)
	if d.state.Queues.Get(l.target) == nil { // no record is late
		delete(d.failing, l)
		l.failingSinceMS = 0
	}
}

// awaitsInspection reports whether a target may turn out to have lost records whose receipts are in the log. The lane's
// attempts cause further Steps meanwhile.
func (d *dispatcher) awaitsInspection(logStart, nowMS int64) bool {
	for chain := range d.state.Receipts.All() {
		in := &d.laneOf(chain.Target).inspection
		hasReceipt := chain.Newest.End > 0 && chain.Newest.Step >= logStart
		if hasReceipt && !in.isCurrent && IsInPeriod(nowMS, in.dueSinceMS, maxUninspectedMS) {
			return true
		}
	}
	return false
}

// addReceipt records that the open batch of a queue is in its target, from the offset base on.
func (d *dispatcher) addReceipt(l *lane, q *state.Queue, base, nowMS int64) {
	d.written = d.written[:0]
	for i, rec := range q.Records[:q.Open.Count] {
		w := state.Written{Offset: base + int64(i), Location: rec.Location, Size: rec.Size}
		if rec.Kind() != state.Routed {
			w.Label = d.state.Queues.LabelOf(rec)
		}
		d.written = append(d.written, w)
	}
	leadership := l.inspection.leadership
	chain := d.state.Receipts.Ensure(l.target, leadership.TopicID)
	d.state.Receipts.Add(chain, leadership.Epoch, d.written, nowMS)
}
