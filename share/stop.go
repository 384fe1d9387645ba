package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/member"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// cleanStop is the request with which a member closes its session.
//
// The member gives back the records that it has not processed. member.Stop and queue/give_back.go decide which records those are.
//
// A record that makes every worker stop must not be given back for ever. This example shows how that is prevented. Worker A
// fetches the offsets 5 to 9, fails at 5, and exits:
//
//  1. A has stopped without finishing the first record that it got, so it "abandons" 5. All five records are given back.
//  2. The next new member, B, therefore gets only one record from that share-partition: 5.
//  3. If B stops without finishing 5 too, that record has "failed". It is not given back, so this delivery counts.
type cleanStop struct {
	member.Stop[*partition]
	holder queue.Holder
	client clientTraits
}

// newCleanStop returns nil unless the request closes a session and gives its records back. In a group with only Kafka's settings,
// records are given back only for a client that always fetches ahead. Each stop of such a client would otherwise use up a delivery
// of records that the application has never seen. The caller holds the session's lock.
func (s *session) newCleanStop(req *Request, rules *queue.Rules) *cleanStop {
	if req.Epoch != CloseEpoch {
		return nil
	}
	client := traitsOf(req.Connection.Software)
	hasOnlyKafkaSettings := !rules.IsJobQueue() && len(rules.Backoff) == 0 && rules.DeadLetterTopic == ""
	if hasOnlyKafkaSettings && !client.alwaysFetchesAhead {
		return nil
	}
	// The member's state machine remembers the first range of records that the member got from each share-partition. Only the first
	// record of such a range can be abandoned. The state machine has a lock of its own, which is taken after the session's.
	s.exclusive.lock()
	stop := s.exclusive.machine.BeginStop()
	s.exclusive.unlock()
	// A first record that the member no longer holds was finished earlier, or its lock was lost. It is not abandoned.
	for _, first := range stop.FirstDeliveries() {
		p := first.Partition
		if !p.sessionHoldsFirstRecordOf(s.holder, first.Delivery) {
			stop.UntrackFirstRecord(p)
		}
	}
	return &cleanStop{Stop: stop, holder: s.holder, client: client}
}

// filterAcks returns acks without the releases of unprocessed records. The member thus still holds these records, and giveBack
// finds them. The caller holds the session's lock.
func (c *cleanStop) filterAcks(p *partition, acks []Ack) []Ack {
	c.Stop.Acknowledge(p, acks)         // only notes whether acks finish the first record; the caller applies them
	if c.client.releasesOnlyOnRequest { // each release comes from the application, so it has seen the record
		return acks
	}
	return p.withoutUnprocessed(c.holder, acks, c.FailedOffset(p))
}

// giveBack gives back the records of a share-partition that the member still holds after its acknowledgements, except a failed one.
// If the member abandons its first record, the share-partition remembers that for the next new member.
func (c *cleanStop) giveBack(p *partition) {
	p.giveBack(c.holder, c.FailedOffset(p), c.AbandonsFirstRecord(p))
}
