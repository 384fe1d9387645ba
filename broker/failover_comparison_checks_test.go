package broker_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

const (
	noticeableWait   = 300 * time.Millisecond  // a producer stands during longer waits
	extraPerEvent    = 3 * time.Second         // it may stand so much longer with fail-over
	waitForFollowers = time.Second             // and with acks=1 so much more, because only fail-over makes it wait for followers
	timeToKnow       = 1500 * time.Millisecond // a replaced broker may go on for so long
	maxHandOver      = 5 * time.Second         // and so much longer in a planned change of leader, if it loses nothing
	healPerEvent     = 8 * time.Second         // acks=all may stand so long if the cluster can heal
	flappingShare    = 35                      // and for less than this percentage of the time that a link flaps
)

// standstill is the noticeable waits of a producer.
type standstill []planSpan

func (s standstill) total() (sum time.Duration) {
	for _, wait := range s {
		sum += wait.length()
	}
	return sum
}

func (s standstill) String() string {
	return fmt.Sprintf("%.1f s %v", s.total().Seconds(), []planSpan(s))
}

func (r *planRun) stands(p planPartition, acks int16) (s standstill) {
	for _, w := range r.producers[planLoad{p.TopicPartition, acks}].Waits {
		if wait := (planSpan{w.Began.Sub(r.zero), w.Ended.Sub(r.zero)}); wait.length() > noticeableWait {
			s = append(s, wait)
		}
	}
	return s
}

// comparison is two runs of one plan.
type comparison struct {
	t             *testing.T
	plan          faultPlan
	with, without *planRun // fail-over
}

func (c comparison) fail(p planPartition, acks int16, format string, args ...any) {
	c.t.Helper()
	name := fmt.Sprint(acks)
	if acks == -1 {
		name = "all"
	}
	c.t.Errorf("%v, acks=%s: %s\n  with fail-over: %v\n  without: %v", p, name, fmt.Sprintf(format, args...), c.with.stands(p, acks), c.without.stands(p, acks))
}

// checkNoWorse checks that no producer stands much longer with fail-over, unless it is excused.
func (c comparison) checkNoWorse(excused func(faultPlan, planPartition, int16) bool) {
	for _, p := range c.plan.partitions() {
		for _, acks := range planAcks {
			limit := time.Duration(c.plan.events()) * extraPerEvent
			if acks == 1 {
				limit += time.Duration(c.plan.events()) * waitForFollowers
			}
			extra := c.with.stands(p, acks).total() - c.without.stands(p, acks).total()
			if extra > limit && !excused(c.plan, p, acks) {
				c.fail(p, acks, "worse: it stands %.1f s longer, want at most %v", extra.Seconds(), limit)
			}
		}
	}
}

// checkIntact reports lost records, a cluster that has not recovered, and whatever else the runs have seen.
func (c comparison) checkIntact() {
	for _, wrong := range c.with.Violations() {
		c.t.Errorf("damaged with fail-over: %s", wrong)
	}
	for _, wrong := range c.without.Violations() {
		c.t.Errorf("damaged without fail-over: %s", wrong)
	}
}

// checkFenced checks that a replaced broker acknowledges nothing once it can know.
func (c comparison) checkFenced() {
	for _, p := range c.plan.partitions() {
		for _, acks := range planAcks {
			if acks == 0 && c.plan.has(faultReassignment) {
				continue // a move tells the old leader only when the new one has confirmed, and acks=0 does not wait for that
			}
			c.checkFencedFor(p, c.with.producers[planLoad{p.TopicPartition, acks}], "records")
		}
		c.checkFencedFor(p, c.with.stragglers[p.TopicPartition], "records of a client with old metadata")
	}
}

func (c comparison) checkFencedFor(p planPartition, producer *simulator.TimedProducer, what string) {
	r := c.with
	var late []simulator.TimedRecord
	for _, record := range producer.Acked {
		from := record.Sent.Add(-timeToKnow)
		if c.mayBeHandedOver(p, record) {
			from = from.Add(-maxHandOver)
		}
		during := planSpan{from.Sub(r.zero), record.Acked.Sub(r.zero)}
		if wasReplaced(record.Broker, r.operator.terms[p.TopicPartition], from, record.Acked) && c.plan.canKnow(record.Broker, during) {
			late = append(late, record)
		}
	}
	if len(late) > 0 {
		during := planSpan{late[0].Acked.Sub(r.zero), late[len(late)-1].Acked.Sub(r.zero)}
		c.fail(p, producer.Acks, "not fenced: the replaced broker %d acknowledges %d %s during %v", late[0].Broker, len(late), what, during)
	}
}

// mayBeHandedOver reports whether an operator has moved leaderships, and the last leader has the record. In such a move, ZooKeeper
// names the successor first. The old leader then goes on until the successor has replicated what it has acknowledged.
func (c comparison) mayBeHandedOver(p planPartition, record simulator.TimedRecord) bool {
	isPlanned := c.plan.has(faultReassignment) || c.plan.has(faultElection)
	return isPlanned && record.IsIn(c.with.finalLogs[p.TopicPartition])
}

// wasReplaced reports whether ZooKeeper had named another leader at one time, and did not name the broker again until
// another.
func wasReplaced(broker int32, terms []leaderTerm, from, to time.Time) bool {
	replaced := false
	for _, term := range terms {
		switch {
		case term.since.After(to):
			return replaced
		case term.leader == broker:
			replaced = false
		case term.leader > 0 && !term.since.After(from):
			replaced = true
		}
	}
	return replaced
}

// checkHealed checks that acks=all goes on if the cluster can do without one broker.
func (c comparison) checkHealed() {
	limit, heals := c.plan.healingLimit()
	if !heals {
		return
	}
	for _, p := range c.plan.partitions() {
		if stands := c.with.stands(p, -1).total(); len(p.replicas) == 3 && stands > limit {
			c.fail(p, -1, "not healed: it stands %.1f s, want at most %v", stands.Seconds(), limit)
		}
	}
}

// healingLimit returns how long acks=all may stand with three replicas. The plan heals if only links of one broker to
// its peers are broken.
func (p faultPlan) healingLimit() (limit time.Duration, heals bool) {
	if p.brokers < 3 || p.minISR > 2 {
		return 0, false
	}
	culprits := p.brokersExcept() // each is an end of all broken links
	for _, f := range p.faults {
		ends := []int32{f.victim}
		switch f.kind {
		case faultLink, faultOneWay, faultFlapping, faultJitter:
			ends = append(ends, f.others...)
		case faultPeers, faultSteps:
		case faultCrowd:
			continue
		default:
			return 0, false
		}
		culprits = slices.DeleteFunc(culprits, func(id int32) bool { return !slices.Contains(ends, id) })
		allowed := time.Duration(f.events()) * healPerEvent
		if f.kind == faultFlapping {
			allowed = min(allowed, f.length*flappingShare/100)
		}
		limit += allowed
	}
	return limit, len(culprits) > 0
}
