package admin

import "github.com/gracchus-mq/gracchus/admin/diagnose"

// lagLogs has the start and end offsets of partitions, which the computation of lags needs. It takes a fifth of the memory
// that [Logs] needs for them. The offsets of many topics are requested in several steps, and each result is added here.
type lagLogs struct {
	bounds map[topicPartition]logBounds // only the partitions whose end is known
	// totalsByTopic counts the partitions that have records, and their records. These totals are what a group without
	// offsets in the topic has left to read.
	totalsByTopic map[string]Uncommitted
	deleted       map[string]bool // the topics that no longer exist
	err           error           // why some offsets are unknown
}

type logBounds struct{ start, end int64 }

func newLagLogs() *lagLogs {
	return &lagLogs{bounds: map[topicPartition]logBounds{}, totalsByTopic: map[string]Uncommitted{}, deleted: map[string]bool{}}
}

// fail keeps the first error that is not nil.
func (l *lagLogs) fail(err error) {
	if l.err == nil {
		l.err = err
	}
}

// add adds the logs of further topics.
func (l *lagLogs) add(logs Logs) {
	l.fail(logs.Err)
	for topic, partitions := range logs.Ends {
		if isDeleted(partitions[-1].Err) { // an error of the whole topic is stored under partition −1
			l.deleted[topic] = true
		}
		var total Uncommitted
		for partition := range partitions {
			// Unknown offsets are negative. An unknown start counts as 0, because the partition may still have all its records.
			b := logBounds{max(logs.Start(topic, partition), 0), logs.End(topic, partition)}
			if b.end >= 0 {
				l.bounds[topicPartition{topic, partition}] = b
				total.addPartition(b)
			}
		}
		l.totalsByTopic[topic] = total
	}
}

// fillIn completes the lags of groups. It sets the end offset of each partition, and counts the partitions in which a group has
// not committed.
func (l *lagLogs) fillIn(lags []GroupLag) {
	for i := range lags {
		lags[i].setEnds(l)
		lags[i].setUncommitted(l)
	}
}

// setEnds sets the end offsets of the group's partitions. The group's lag is incomplete if an end is unknown where the group has
// committed, unless that topic was deleted.
func (g *GroupLag) setEnds(logs *lagLogs) {
	for i := range g.Partitions {
		p := &g.Partitions[i]
		p.End = diagnose.Unknown
		if b, known := logs.bounds[topicPartition{p.Topic, p.Partition}]; known {
			p.start = b.start
			p.End = b.end
		} else if p.Committed >= 0 && !logs.deleted[p.Topic] {
			g.complete = false
		}
	}
}
