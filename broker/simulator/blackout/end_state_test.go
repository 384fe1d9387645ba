package blackout

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
)

// endState is what the cluster has when the producers have stopped.
type endState struct {
	logs        []entry         // of the leaders, from their disks. Each partition's entries are in order.
	gaps        []span          // in those logs
	relayStart  int64           // the relay has deleted the records below this offset
	differing   []string        // replicas that are damaged, or differ from their leaders
	batchEpochs map[place]int32 // the leader epoch of the batch that begins at a place in those logs

	visible      []entry          // what a new read_committed consumer gets
	groupOffsets map[string]int64 // of the groups that commit only once
	unfinished   []string         // topics and groups with an open transaction

	reports

	// Only runs with a damaged disk have these.
	outOfSync   []string // partitions whose ISR is not whole
	unhealed    []string // the damage that brokers still report
	lookups     []lookup
	seeks       []seek
	raised      []place  // the batches that have kept a damaged leader epoch; see raise
	falseAlarms []string // what brokers with intact disks have logged about damage
	// ledWhileSetBack means that a leader was set back, and has led until a follower objected.
	ledWhileSetBack bool
}

// lookup is the result of a search for a timestamp.
type lookup struct {
	timestamp int64
	found     place
}

// seek is a fetch from the place of a visible record.
type seek struct {
	from  place
	first int64 // the offset of the first record in the response, or −1
}

func newEndState() *endState {
	return &endState{batchEpochs: map[place]int32{}, groupOffsets: map[string]int64{}}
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
func (s *site) checkEndState(read func(auditor *client) (*endState, error)) {
	auditor := s.newClient("auditor")
	defer auditor.disconnect()
	deadline := time.Now().Add(s.patience())
	var violations []violation
	for pause := 3 * time.Second; time.Now().Before(deadline); pause += pause / 2 {
		time.Sleep(pause)
		end, err := read(auditor)
		if err != nil {
			violations = append(checkHistory(s.history), violation{noRecovery, fmt.Sprint("the end state cannot be read: ", err)})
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
	end := newEndState()
	if err := end.readVisible(auditor); err != nil {
		return nil, err
	}
	if err := end.readOffsets(auditor, s.history.groups()); err != nil {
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
		if err := s.readReplicas(end, tp, leader); err != nil {
			return nil, fmt.Errorf("%v on its leader, %s: %w", tp, leader.Name(), err)
		}
	}
	return end, nil
}

func (end *endState) readVisible(auditor *client) error {
	c := newConsumer(auditor, func(e entry) { end.visible = append(end.visible, e) })
	if err := c.pollToEnd(); err != nil {
		return err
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
			return fmt.Errorf("the offsets of %s: %w", group, err)
		}
		if offset, has := offsets[plainTopic]; has {
			end.groupOffsets[group] = offset
		}
	}
	return nil
}

// logDir is the log directory of each node.
const logDir = "/a"

// readReplicas fails if the leader's log cannot be read.
func (s *site) readReplicas(end *endState, tp protocol.TopicPartition, leader *simulator.Node) error {
	log, err := s.readLog(leader, tp)
	if err != nil {
		return err
	}
	s.undoRaises(end, tp, log, leader)
	for _, b := range log {
		end.logs = append(end.logs, s.entriesOf(tp, b)...)
		if b.Count() > 0 { // a gap begins at the offset of a lost batch
			end.batchEpochs[place{tp, b.BaseOffset()}] = b.LeaderEpoch()
		}
		if b.Count() == 0 && b.MaxTimestamp() == record.NoTimestamp { // an empty batch of compaction has a timestamp
			end.gaps = append(end.gaps, span{tp, b.BaseOffset(), b.NextOffset()})
		}
	}
	var start int64
	if stored, found := leader.Broker().Parts().Store.Log(tp); found && tp.Topic == relayTopic {
		start = stored.StartOffset() // each replica deletes the finished segments at its own time
		end.relayStart = start
	}
	compare := log.From(start).Compare
	if isCompacted(tp.Topic) {
		compare = log.CompareLatest
	}
	for _, n := range s.Nodes {
		if n == leader || !n.HasProcess() {
			continue
		}
		other, err := s.readLog(n, tp)
		if err == nil {
			s.undoRaises(end, tp, other, leader)
			err = compare(other.From(start))
		}
		if err != nil {
			end.differing = append(end.differing, fmt.Sprintf("%v on the leader %s and on %s: %v", tp, leader.Name(), n.Name(), err))
		}
	}
	return nil
}

// readLog returns a replica's log. That of the tiered topic includes the bucket's segments.
func (s *site) readLog(n *simulator.Node, tp protocol.TopicPartition) (damagetest.Log, error) {
	log, err := damagetest.ReadLog(n.Disk, path.Join(logDir, tp.String()))
	if err != nil || tp.Topic != tieredTopic {
		return log, err
	}
	remote := map[string][]byte{}
	for _, key := range s.bucket.Keys() {
		if strings.HasSuffix(key, ".log") {
			remote[key] = s.bucket.Object(key)
		}
	}
	return log.WithRemote(remote)
}

// entriesOf returns the records or the marker of a batch.
func (s *site) entriesOf(tp protocol.TopicPartition, b record.Batch) (entries []entry) {
	for r, err := range b.Records(1 << 20) {
		if !s.Succeeded("read a batch", err) {
			break
		}
		c := content{key: string(r.Key), value: string(r.Value), timestamp: b.Timestamp(r)}
		c.transactional = b.IsTransactional() && !b.IsControl()
		entries = append(entries, entry{place{tp, b.Offset(r)}, c})
	}
	return entries
}
