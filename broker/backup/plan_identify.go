package backup

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A topic's name can stand for several topics. Suppose that "orders" had the id A at the time of a backup, and was then deleted
// and created again with the id B. After a restore, ZooKeeper has A (the "stored" topic), and the logs have B. If nothing shows
// that A has records, B replaces it. Otherwise A keeps the name, and B's logs become a topic such as "orders.recovered-1a2b3c4d".

// identify decides which topic id keeps a name, and begins to plan that topic. The logs with other ids are left to Plan.separate.
func (p *Plan) identify(name string, logs []foundLog) (*draft, error) {
	t := &draft{PlannedTopic: PlannedTopic{Name: name, ChangedPartitions: map[int32][]int32{}}}
	n := find(p.existing.nodes, zkmeta.TopicPath(name))
	t.IsNew = n == nil
	if !t.IsNew {
		var err error
		if t.assignment, err = zkmeta.DecodeTopicAssignment(name, n.Data); err != nil {
			return nil, err
		}
	}
	storedID := t.assignment.ID            // the id in ZooKeeper; zero if there is none
	otherID := commonestID(logs, storedID) // another id in the logs; zero if there is none
	switch {
	case storedID.IsZero() && otherID.IsZero():
		t.ID = protocol.NewTopicID()
		t.inventedID = true
	case storedID.IsZero(): // only the logs have an id
		t.ID = otherID
	case otherID.IsZero(): // no log contradicts ZooKeeper
		t.ID = storedID
	case p.isProvisionalID(name, storedID): // the stored id was made up, and the logs have the true one
		t.ID = otherID
	case p.isDeleting(name): // the other topic's logs get a new name, where the pending deletion does not hit them
		t.ID = storedID
	case p.mayHaveRecords(name, t.assignment, logs): // a stored topic with records keeps its name
		t.ID = storedID
	default: // nothing shows that the stored topic has records, so the topic in the logs replaces it
		t.ID = otherID
		t.IsNew = true
		t.Replaces = true
	}
	if t.IsNew {
		t.assignment = zkmeta.TopicAssignment{Partitions: map[int32]zkmeta.ReplicaAssignment{}}
	}
	t.assignment.ID = t.ID
	return t, nil
}

// commonestID returns the most frequent topic id in the logs, other than ignored. It returns zero if there is none.
func commonestID(logs []foundLog, ignored protocol.TopicID) protocol.TopicID {
	withRecords := map[protocol.TopicID]int{}
	total := map[protocol.TopicID]int{}
	for _, log := range logs {
		if log.ID.IsZero() || log.ID == ignored {
			continue
		}
		total[log.ID]++
		if !log.Empty {
			withRecords[log.ID]++
		}
	}
	if len(total) == 0 {
		return protocol.TopicID{}
	}
	// The logs with records count first, then the empty ones. The higher id wins a tie.
	return slices.MaxFunc(slices.Collect(maps.Keys(total)), func(a, b protocol.TopicID) int {
		return cmp.Or(cmp.Compare(withRecords[a], withRecords[b]), cmp.Compare(total[a], total[b]), slices.Compare(a[:], b[:]))
	})
}

// isDeleting reports whether the controller is to delete the topic with this name, with all logs that belong to it.
func (p *Plan) isDeleting(name string) bool {
	return find(p.existing.nodes, zkmeta.DeleteTopicPath(name)) != nil
}

// wasFoundInLogs reports whether an earlier plan has found the topic with this id in log directories.
func (p *Plan) wasFoundInLogs(name string, id protocol.TopicID) bool {
	return p.wasRestored(name, id) && p.reviewState.Topics[name].Rebuilt
}

// isProvisionalID reports whether an earlier plan has made up this id, and the id is in no log yet. A broker clears InventedID before
// it writes the id to its logs.
func (p *Plan) isProvisionalID(name string, id protocol.TopicID) bool {
	return p.wasRestored(name, id) && p.reviewState.Topics[name].InventedID
}

// wasRestored reports whether an earlier restore has written the topic with this id, from a backup or from logs.
func (p *Plan) wasRestored(name string, id protocol.TopicID) bool {
	entry, ok := p.reviewState.Topics[name]
	return ok && entry.Describes(id)
}

// mayHaveRecords reports whether there is a sign that the topic in ZooKeeper has records on any broker. If it overlooks records,
// they are not lost: their broker reports its logs, and a later plan makes a new topic of them.
func (p *Plan) mayHaveRecords(name string, stored zkmeta.TopicAssignment, logs []foundLog) bool {
	hasRecordsOfTopic := func(log foundLog) bool { return !log.Empty && (log.ID.IsZero() || log.ID == stored.ID) }
	if p.wasFoundInLogs(name, stored.ID) || slices.ContainsFunc(logs, hasRecordsOfTopic) {
		return true
	}
	return p.mayHaveLogsElsewhere(name, stored)
}

// mayHaveLogsElsewhere reports whether a broker whose directories this plan has not read seems to have a log of the stored topic.
func (p *Plan) mayHaveLogsElsewhere(name string, stored zkmeta.TopicAssignment) bool {
	for number, assigned := range stored.Partitions {
		tp := protocol.TopicPartition{Topic: name, Partition: number}
		for _, broker := range assigned.Replicas {
			if !p.inspectedBrokers[broker] && p.seemsToHaveLog(broker, tp) {
				return true
			}
		}
	}
	return false
}

// seemsToHaveLog reports whether ZooKeeper has a sign that a replica's log exists.
func (p *Plan) seemsToHaveLog(broker int32, tp protocol.TopicPartition) bool {
	// At its first start after a restore, a broker compares its logs with ZooKeeper, and reports the differences.
	hasCompared := p.reviewState.Checked[broker]
	report := p.reviewState.Reports[tp.Topic][broker]
	if report.Strays[tp.Partition] == review.OtherID { // its log has another topic id
		return false
	}
	if hasCompared && report.Missing[tp.Partition] == nil {
		return true
	}
	// The broker has not compared its logs yet, or had no log when it did. It may have got one since. A restore empties the ISR, so a
	// broker that is in the ISR now has a log.
	state, _ := p.existing.state(tp)
	return slices.Contains(state.isr, broker)
}
