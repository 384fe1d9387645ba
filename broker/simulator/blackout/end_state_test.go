package blackout

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// endState is what the cluster has when the producers have stopped.
type endState struct {
	logs       []entry  // of the leaders, from their disks. Each partition's entries are in order.
	gaps       []span   // in those logs
	relayStart int64    // the relay has deleted the records below this offset
	differing  []string // replicas that differ from their leaders

	visible    []entry         // what a new read_committed consumer gets
	hasOffset  map[string]bool // the transactions whose offset is committed
	unfinished []string        // topics and groups with an open transaction

	reports
}

// span is a range of offsets. to is the first offset after it.
type span struct {
	protocol.TopicPartition
	from, to int64
}

func (s span) String() string { return fmt.Sprintf("%v from %d to %d", s.TopicPartition, s.from, s.to) }

func (s span) has(p place) bool {
	return p.TopicPartition == s.TopicPartition && s.from <= p.offset && p.offset < s.to
}

// reports is what an operator is told.
type reports struct {
	losses      []span
	certain     []span          // the parts of losses that are certain
	reportedIDs map[string]bool // the transactional ids that have lost a part
}

// checkEndState records the violations that the cluster does not get rid of in time. Readers may still be catching up, and
// a transaction may wait for its timeout.
func (s *site) checkEndState() {
	auditor := s.newClient("auditor")
	defer auditor.disconnect()
	deadline := time.Now().Add(patience)
	var violations []violation
	for pause := 3 * time.Second; time.Now().Before(deadline); pause += pause / 2 {
		time.Sleep(pause)
		end, err := s.readEndState(auditor)
		if err != nil {
			violations = []violation{{noRecovery, fmt.Sprint("the end state cannot be read: ", err)}}
			continue
		}
		violations = check(s.history, end)
		if len(violations) == 0 {
			return
		}
		if time.Now().After(deadline) {
			s.Note("gaps: %v", end.gaps)
			s.Note("reported losses: %v", end.losses)
			s.Note("certain: %v", end.certain)
			s.Note("reported transactions: %v", end.reportedIDs)
		}
	}
	for _, v := range violations {
		s.Violation("%s: %s", v.rule, v.text)
	}
}

// readEndState reads the disks last. So they have all that clients have seen.
func (s *site) readEndState(auditor *client) (*endState, error) {
	auditor.topics = nil
	clear(auditor.coordinators)
	running := s.running()
	if len(running) == 0 {
		return nil, errors.New("no broker runs")
	}
	auditor.asks = pick(s.rnd, running...).ID
	end := &endState{hasOffset: map[string]bool{}}
	if err := end.readVisible(auditor); err != nil {
		return nil, err
	}
	if err := end.readOffsets(auditor, s.history.transactionNames()); err != nil {
		return nil, err
	}
	var err error
	end.reports, err = readReports(running[0].Broker())
	if err != nil {
		return nil, err
	}
	for tp, leader := range s.leaders() {
		if leader == nil {
			return nil, fmt.Errorf("%v has no leader", tp)
		}
		s.readReplicas(end, tp, leader)
	}
	return end, nil
}

func (end *endState) readVisible(auditor *client) error {
	c := newConsumer(auditor, func(e entry) { end.visible = append(end.visible, e) })
	for {
		before := maps.Clone(c.positions)
		if err := c.poll(); err != nil {
			return err
		}
		if maps.Equal(before, c.positions) {
			break
		}
	}
	for topic, isUnstable := range c.unstable {
		if isUnstable {
			end.unfinished = append(end.unfinished, "topic "+topic)
		}
	}
	return nil
}

func (end *endState) readOffsets(auditor *client, groups []string) error {
	for _, group := range groups {
		offsets, err := auditor.committedOffsets(group, plainTopic)
		if errors.Is(err, kerr.UnstableOffsetCommit) {
			end.unfinished = append(end.unfinished, "group "+group)
		} else if err != nil {
			return err
		}
		end.hasOffset[group] = len(offsets) > 0
	}
	return nil
}

func (s *site) readReplicas(end *endState, tp protocol.TopicPartition, leader *simulator.Node) {
	log := simulator.LogOf(leader.Disk, tp)
	if stored, found := leader.Broker().Parts().Store.Log(tp); found && tp.Topic == relayTopic {
		end.relayStart = stored.StartOffset()
	}
	for b := range simulator.BatchesOf(log) {
		end.logs = append(end.logs, s.entriesOf(tp, b)...)
		if b.Count() == 0 && b.MaxTimestamp() == record.NoTimestamp { // an empty batch of compaction has a timestamp
			end.gaps = append(end.gaps, span{tp, b.BaseOffset(), b.NextOffset()})
		}
	}
	for _, n := range s.Nodes {
		if n == leader || !n.HasProcess() {
			continue
		}
		other := simulator.LogOf(n.Disk, tp)
		if tp.Topic == relayTopic { // each replica deletes the finished segments at its own time
			log, other = batchesFrom(log, end.relayStart), batchesFrom(other, end.relayStart)
		}
		// Each replica compacts at its own time.
		isSame := bytes.Equal(log, other) || isCompacted(tp.Topic) && maps.Equal(s.lastOfEachKey(tp, log), s.lastOfEachKey(tp, other))
		if !isSame {
			offset, _ := simulator.SameBatches(log, other)
			end.differing = append(end.differing, fmt.Sprintf("%v on %s (%d bytes, the leader has %d, same up to %d)",
				tp, n.Name(), len(other), len(log), offset))
		}
	}
}

// batchesFrom returns a log without the batches below offset.
func batchesFrom(log []byte, offset int64) []byte {
	for b := range simulator.BatchesOf(log) {
		if b.NextOffset() > offset {
			break
		}
		log = log[len(b):]
	}
	return log
}

// lastOfEachKey leaves out the records of transactions, because compaction removes the aborted ones.
func (s *site) lastOfEachKey(tp protocol.TopicPartition, log []byte) map[string]entry {
	last := map[string]entry{}
	for b := range simulator.BatchesOf(log) {
		for _, e := range s.entriesOf(tp, b) {
			if !e.transactional {
				last[e.key] = e
			}
		}
	}
	return last
}

// entriesOf returns the records or the marker of a batch.
func (s *site) entriesOf(tp protocol.TopicPartition, b record.Batch) (entries []entry) {
	for r, err := range b.Records(1 << 20) {
		if !s.Succeeded("read a batch", err) {
			break
		}
		c := content{key: string(r.Key), value: string(r.Value), transactional: b.IsTransactional() && !b.IsControl()}
		entries = append(entries, entry{place{tp, b.Offset(r)}, c})
	}
	return entries
}
