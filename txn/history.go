package txn

import (
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// history reads a partition of the transaction log to answer the questions of partitions with a gap. Memory has only the last
// transaction of each id, but a gap can hide many. The verdict is a commit only if the log proves one, because compaction and gaps
// remove records of this log too.
type history struct {
	*questions
	evidence map[OpenTransaction]*evidence
	commits  map[producerIn]Suspect // the last commit of each producer in each partition with a gap
	doomed   map[string][]Suspect   // by transactional id
}

// producerIn is a producer in one partition.
type producerIn struct {
	producerID int64
	tp         protocol.TopicPartition
}

// evidence is what the log says about an open transaction.
type evidence struct {
	id   string
	last logValue // the last state of its producer id
	// committedVersion2 means that the epoch has ended with a commit of version 2.
	committedVersion2 bool
	// hasWholeEpoch means that the log has all records since the producer got the epoch. Compaction removes an id's older records
	// first, so that is so if the first one is there, and no gap follows.
	hasWholeEpoch bool
	committed     bool // a transaction of the epoch has committed in the partition
	aborted       bool // a transaction of the epoch may have aborted
}

func newHistory(q *questions) *history {
	return &history{
		questions: q, evidence: map[OpenTransaction]*evidence{}, commits: map[producerIn]Suspect{}, doomed: map[string][]Suspect{},
	}
}

// Add, AddGap and Finish make history a coordinator.Loader, which builds no state machines.

func (h *history) Add(r coordinator.Record) error {
	id, err := parseKey(r.Key)
	if err != nil || r.Value == nil {
		return err
	}
	v, err := parseValue(r.Value)
	if err != nil {
		return err
	}
	h.addSuspects(string(id), &v)
	for _, open := range h.open[v.producerID] {
		if h.evidence[open] == nil {
			h.evidence[open] = &evidence{id: string(id)}
		}
		h.evidence[open].add(open, &v)
	}
	return nil
}

func (h *history) AddGap(record.Batch) {
	for _, e := range h.evidence {
		e.hasWholeEpoch = false
	}
}

func (h *history) Finish(time.Time) map[string]*transaction { return nil }

// addSuspects notes a committing or doomed state of an id as a suspect, for each of its partitions with a gap.
func (h *history) addSuspects(id string, v *logValue) {
	delete(h.doomed, id)
	if !v.commit() && !v.is(mustAbort) {
		return
	}
	for _, tp := range v.partitions {
		if _, hasGap := h.gaps[tp]; !hasGap {
			continue
		}
		s := Suspect{TP: tp, ID: id, ProducerID: v.producerID, Doomed: !v.commit(), Epoch: v.epoch, Version2: v.version2, TimeMS: v.updateMS}
		if s.Doomed {
			h.doomed[id] = append(h.doomed[id], s)
		} else {
			h.commits[producerIn{v.producerID, tp}] = s
		}
	}
}

// add takes v, the next state of the open transaction's producer id in the log.
func (e *evidence) add(open OpenTransaction, v *logValue) {
	e.last = *v
	isSameEpoch := v.epoch == open.Epoch
	isNextEpoch := v.epoch-1 == open.Epoch
	switch v.state {
	case Empty:
		if isSameEpoch {
			e.hasWholeEpoch = !v.is(outdated)
		}
	case PrepareCommit, CompleteCommit:
		e.committedVersion2 = e.committedVersion2 || v.version2 && isNextEpoch
		e.committed = e.committed || !v.version2 && isSameEpoch && v.contains(open.TP)
	case PrepareAbort, CompleteAbort: // an abort raises the epoch in version 2, and if it fences the producer
		e.aborted = e.aborted || isNextEpoch || isSameEpoch && !v.version2
	}
}

// verdict decides on an open transaction that lies before a gap.
func (e *evidence) verdict(open OpenTransaction) Verdict {
	v := Verdict{OpenTransaction: open, ID: e.id, Outcome: Abort, MarkerEpoch: open.Epoch}
	isInLast := e.last.epoch == open.Epoch && e.last.contains(open.TP)
	switch {
	case e.committedVersion2 && !e.aborted:
		v.Outcome = Commit
		v.MarkerEpoch = open.Epoch + 1
	// In version 1, many transactions share an epoch. The open one may be any of them.
	case e.hasWholeEpoch && e.committed && !e.aborted && !(isInLast && e.last.state == Ongoing): // all of them have committed
		v.Outcome = Commit
	}
	return v
}

func (h *history) answer() (a Answer) {
	for open, e := range h.evidence {
		a.Verdicts = append(a.Verdicts, e.verdict(open))
	}
	for _, s := range h.commits {
		a.Suspects = append(a.Suspects, s)
	}
	for _, list := range h.doomed {
		a.Suspects = append(a.Suspects, list...)
	}
	return a
}
