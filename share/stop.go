package share

import (
	"slices"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// This file has the request with which a member closes its session. queue/give_back.go says which records count as failed.

// firstJob is the first record that a response has of a share-partition.
type firstJob struct {
	part *partition
	Delivery
	counts bool // the member has got it before any other record, and an earlier member has not finished its first job there
}

// cleanStop is the close of a session that gives records back.
type cleanStop struct {
	session *session
	// exact means that the client releases only what its application has released.
	exact bool
	// first has the first jobs of the session that the member still holds.
	first []firstJob
}

// newCleanStop returns nil unless the request closes a session, and gives its records back. A group with only Kafka's settings
// counts these deliveries as Kafka does, unless the client always fetches ahead. The caller holds the session's lock.
func (s *session) newCleanStop(req *Request, rules *queue.Rules) *cleanStop {
	software := req.Connection.Software
	if req.Epoch != CloseEpoch || !rules.IsJobQueue() && len(rules.Backoff) == 0 && rules.DeadLetterTopic == "" && software != "kgo" {
		return nil
	}
	s.alone.mu.Lock()
	first := slices.Clone(s.alone.first)
	s.alone.mu.Unlock()
	first = slices.DeleteFunc(first, func(job firstJob) bool {
		var holds bool
		job.part.apply(func(m *stateMachine) { holds = m.LocksOf(s.holder).Holds(job.Delivery) })
		return !holds
	})
	return &cleanStop{session: s, exact: software == "apache-kafka-java" || isLibrdkafka(software), first: first}
}

// failed returns the record of a share-partition that has failed unless the member has finished it, or queue.NoOffset.
func (c *cleanStop) failed(p *partition) int64 {
	if len(c.first) > 0 && c.first[0].part == p && c.first[0].counts {
		return c.first[0].First
	}
	return queue.NoOffset
}

// withoutUnrun returns the acknowledgements that count. The caller holds the session's lock.
func (c *cleanStop) withoutUnrun(p *partition, acks []Ack) []Ack {
	c.first = slices.DeleteFunc(c.first, func(job firstJob) bool { return job.part == p && !queue.Unfinished(acks, job.First) })
	if !c.exact {
		p.apply(func(m *stateMachine) { acks = m.LocksOf(c.session.holder).WithoutUnrun(acks, c.failed(p)) })
	}
	return acks
}

// giveBack gives back what the member holds of a share-partition after its acknowledgements.
func (c *cleanStop) giveBack(p *partition) {
	p.apply(func(m *stateMachine) {
		locks := m.LocksOf(c.session.holder)
		locks.GiveBack(c.failed(p), p.rules())
		if slices.ContainsFunc(c.first, func(job firstJob) bool { return job.part == p }) {
			locks.DoubtFirst(true)
		}
	})
}
