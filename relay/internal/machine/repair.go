package machine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// repairer makes the state agree with what an inspection has found in a target. Lost records return to the front of the queue, and
// queued records that the target has leave it. The queue and the receipts change together, so a new leader has all of a repair or
// none.
type repairer struct {
	limits  Limits
	state   *state.State
	journal *journal
	cleaner *cleaner
	timers  *timers
	history *history
	skipped skippedRanges
}

// repair is the plan for one target.
type repair struct {
	newest  state.Link      // the newest receipt whose records the target certainly has
	present []state.Written // the records that the target has, and that need a new receipt
	resent  []state.Written // the records that it has lost
	queued  []state.Queued  // the queued records that it lacks
	found   int             // the number of the other queued records
	// keepsOpenBatch means that the open batch can be repeated as it is.
	keepsOpenBatch bool
	loss           Loss // To is 0 if all lost records can be sent again
}

// apply acts on the finding of a lane. If isDone is false, the lane waits until the caller has recorded a loss.
func (r *repairer) apply(l *lane, nowMS int64, e *Effects) (isDone bool, err error) {
	in := &l.inspection
	f := in.finding
	if f.Impossible {
		r.state.Receipts.Forget(l.target)
	} else if isIntact := f.EpochEnd >= f.End && len(f.offsets) == 0; isIntact {
		r.state.Receipts.Ensure(l.target, f.Leadership.TopicID)
	} else {
		plan, err := r.plan(l, f, nowMS)
		if err != nil {
			return false, err
		}
		if plan.loss.To > 0 && plan.loss != in.recordedLoss {
			e.Losses = append(e.Losses, plan.loss)
			return false, nil
		}
		if err := r.carryOut(l, f, plan, nowMS); err != nil {
			return false, err
		}
		if len(plan.resent) > 0 || plan.found > 0 {
			e.Repairs = append(e.Repairs, Repair{Target: l.target, Resent: len(plan.resent), Found: plan.found})
		}
	}
	in.finding = nil
	in.leadership = f.Leadership
	in.isCurrent = true
	in.isSearched = in.isSearched || f.SinceMS > 0
	return true, nil
}

// plan compares the receipts and the queue with a finding.
func (r *repairer) plan(l *lane, f *Finding, nowMS int64) (*repair, error) {
	if err := r.timers.catchUpWith(f, nowMS); err != nil {
		return nil, err
	}
	chain := r.state.Receipts.Ensure(l.target, f.Leadership.TopicID)
	if err := r.journal.saveIfChanged(nowMS); err != nil { // the newest receipt must be in the log
		return nil, err
	}
	defer r.history.release()
	if err := r.checkRefusals(f); err != nil {
		return nil, err
	}
	p := &repair{}
	if err := r.planReceipts(p, chain, f); err != nil {
		return nil, err
	}
	p.keepsOpenBatch = len(p.resent) == 0 && p.loss.To == 0
	if q := r.state.Queues.Get(l.target); q != nil {
		if err := r.planQueue(p, q, f); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(p.present, func(a, b state.Written) int { return cmp.Compare(a.Offset, b.Offset) })
	return p, nil
}

// errRefusalToCome asks for a later inspection.
var errRefusalToCome = errors.New("it has failed copies of records that still wait for their targets")

// checkRefusals is for the search of the failed topic. A lost step may have written a record there that some target had refused. The
// record is now queued for that target again, and reaches the failed topic's queue only after another refusal. Until then the repair
// could not take it out of that queue, so checkRefusals fails with errRefusalToCome.
func (r *repairer) checkRefusals(f *Finding) error {
	if f.SinceMS == 0 {
		return nil
	}
	refused := map[string]map[int64]bool{} // the originals by the topic at fault
	for id := range f.offsets {
		if id.AtFault == "" || id.AtFault == f.Target.Topic {
			continue
		}
		if refused[id.AtFault] == nil {
			refused[id.AtFault] = map[int64]bool{}
		}
		refused[id.AtFault][id.source] = true
	}
	for q := range r.state.Queues.All() {
		sources := refused[q.Target.Topic]
		if sources == nil {
			continue
		}
		for _, rec := range q.Records {
			source, err := r.history.sourceOf(rec.Location)
			if err != nil {
				return err
			}
			if sources[source] && rec.Kind() == state.Routed {
				return errRefusalToCome
			}
		}
	}
	return nil
}

// planReceipts walks back through the target's receipts (its chain), and finds the records that lie beyond the end of their leader
// epoch in the target. They are not certainly lost: if this broker has learned of a new epoch late, their receipts name the previous
// one.
func (r *repairer) planReceipts(p *repair, chain *state.Chain, f *Finding) error {
	start, err := r.cleaner.safeStart()
	if err != nil {
		return err
	}
	var suspects []state.Written // newest first
	p.newest = chain.Newest
	for p.newest.End > f.EpochEnd {
		if p.newest.Step < start || r.skipped.has(p.newest.Step) {
			p.noteLoss(f, p.newest.End)
			p.newest = state.Link{}
			break
		}
		records, previous, err := r.history.receipt(chain, p.newest)
		if err != nil {
			return fmt.Errorf("read a receipt of %v: %w", chain.Target, err)
		}
		for _, w := range slices.Backward(records) {
			suspects = append(suspects, w)
		}
		p.newest = previous
	}
	for _, w := range slices.Backward(suspects) {
		switch {
		case w.Offset < f.EpochEnd:
			p.present = append(p.present, w)
		case w.Location < start, r.skipped.has(w.Location):
			p.noteLoss(f, w.Offset+1)
		default:
			isPresent, err := r.lookUp(p, f, w)
			if err != nil {
				return err
			}
			if !isPresent {
				p.resent = append(p.resent, w)
			}
		}
	}
	return nil
}

func (p *repair) noteLoss(f *Finding, end int64) {
	p.loss = Loss{Target: f.Target, From: f.EpochEnd, To: max(p.loss.To, end)}
}

// planQueue finds the queued records that the target has. Without lost steps, only those of the open batch can be there.
func (r *repairer) planQueue(p *repair, q *state.Queue, f *Finding) error {
	candidates := q.Open.Count
	if f.SinceMS > 0 {
		candidates = len(q.Records)
	}
	for i, rec := range q.Records {
		// A missing record may have been compacted away. Its successors must then follow it again, or it would replace them.
		mustFollow := f.hasHoles && len(p.queued) > 0
		if i >= candidates || mustFollow {
			p.queued = append(p.queued, q.Records[i:]...)
			break
		}
		isPresent, err := r.lookUp(p, f, state.Written{Location: rec.Location, Size: rec.Size, Label: r.state.Queues.LabelOf(rec)})
		if err != nil {
			return err
		}
		if !isPresent {
			p.queued = append(p.queued, rec)
			continue
		}
		p.found++
		if i < q.Open.Count {
			p.keepsOpenBatch = false
		}
	}
	return nil
}

// lookUp adds a record to p.present if the target has it.
func (r *repairer) lookUp(p *repair, f *Finding, w state.Written) (isPresent bool, err error) {
	if len(f.offsets) == 0 {
		return false, nil
	}
	source, err := r.history.sourceOf(w.Location)
	if err != nil {
		return false, err
	}
	w.Offset, isPresent = f.offsets[forwardedID{source: source, Label: w.Label}]
	if isPresent {
		p.present = append(p.present, w)
	}
	return isPresent, nil
}

// carryOut writes new receipts for the records that the target has, and changes the queue as planned.
func (r *repairer) carryOut(l *lane, f *Finding, p *repair, nowMS int64) (err error) {
	receipts := &r.state.Receipts
	chain := receipts.Get(l.target)
	newest := p.newest
	for records := range slices.Chunk(p.present, r.recordsPerReceipt()) {
		newest = receipts.Prepare(chain, newest, f.Leadership.Epoch, records, nowMS)
		if err := r.journal.save(nowMS); err != nil {
			return err
		}
		newest.Step = r.journal.endOffset - 1
	}
	receipts.SetNewest(chain, newest)
	if len(p.resent) > 0 || p.found > 0 {
		r.replaceQueue(l, p)
		r.cleaner.reconsider()
	} else if q := r.state.Queues.Get(l.target); q != nil && !p.keepsOpenBatch {
		r.state.Queues.AbortBatch(q)
	}
	if !p.keepsOpenBatch {
		l.restart() // the target expects another sequence number than the lane
	}
	return r.journal.saveAtOnce(nowMS)
}

// recordsPerReceipt keeps a receipt within the size of a step.
func (r *repairer) recordsPerReceipt() int {
	const typicalBytes = 16
	return max(min(r.limits.ChangeBytes/typicalBytes, maxBatchRecords), 1)
}

// replaceQueue empties the queue and fills it again, because a queue can only grow at its end.
func (r *repairer) replaceQueue(l *lane, p *repair) {
	queues := &r.state.Queues
	var open state.Batch
	if q := queues.Get(l.target); q != nil {
		open = q.Open
		queues.Pop(q, len(q.Records))
	}
	for _, w := range p.resent {
		queues.Push(l.target, queues.QueuedOf(w))
	}
	for _, c := range p.queued {
		queues.Push(l.target, c)
	}
	if p.keepsOpenBatch && open.Count > 0 {
		queues.SetOpenBatch(queues.Get(l.target), open)
	}
	l.rejectedCount = 0 // other records are at the front now
}
