package broker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// faultPlan is a cluster and a schedule of faults. Its times count from the start of the producers. Broker 1 is the
// first controller.
type faultPlan struct {
	seed      uint64 // of the network, and of what a power loss destroys
	brokers   int32
	empty     int32 // a broker without replicas, or 0
	successor int32 // it is nearest to ZooKeeper, so it wins the next controller election
	factors   []int // there is one topic for each of these replication factors
	minISR    int   // a topic with one replica has 1
	session   time.Duration
	faults    []planFault
}

const (
	planLead = 2 * time.Second // from the start of the producers to the first fault
	planTail = 8 * time.Second // from the last repair to the end of the producers
)

func (p faultPlan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d brokers", p.brokers)
	if p.empty != 0 {
		fmt.Fprintf(&b, " (%d is empty)", p.empty)
	}
	fmt.Fprintf(&b, ", controller 1 and then %d, replication factors %v, min.insync.replicas=%d, session timeout %v",
		p.successor, p.factors, p.minISR, p.session)
	for _, f := range p.faults {
		fmt.Fprintf(&b, "\n  %v", f)
	}
	return b.String()
}

// repaired returns the end of the last fault.
func (p faultPlan) repaired() (end time.Duration) {
	for _, f := range p.faults {
		end = max(end, f.at+f.length)
	}
	return end
}

func (p faultPlan) events() (n int) {
	for _, f := range p.faults {
		n += f.events()
	}
	return n
}

func (p faultPlan) has(kinds ...faultKind) bool {
	return slices.ContainsFunc(p.faults, func(f planFault) bool { return slices.Contains(kinds, f.kind) })
}

// brokersExcept returns the ids of all other brokers.
func (p faultPlan) brokersExcept(except ...int32) (ids []int32) {
	for id := int32(1); id <= p.brokers; id++ {
		if !slices.Contains(except, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// planPartition is a partition of a plan.
type planPartition struct {
	protocol.TopicPartition
	replicas []int32 // at the start; the first one leads
	target   []int32 // at the end
}

func (p planPartition) String() string {
	if slices.Equal(p.replicas, p.target) {
		return fmt.Sprintf("%v on %v", p.TopicPartition, p.replicas)
	}
	return fmt.Sprintf("%v on %v and then %v", p.TopicPartition, p.replicas, p.target)
}

// isOn reports whether a broker has a replica at any time.
func (p planPartition) isOn(broker int32) bool {
	return slices.Contains(p.replicas, broker) || slices.Contains(p.target, broker)
}

func planTopic(factor int) string { return fmt.Sprint("replicas", factor) }

// partitionsOf returns the partitions of a topic. Each broker that is not empty leads one.
func (p faultPlan) partitionsOf(factor int) (all []planPartition) {
	holders := p.brokersExcept(p.empty)
	for i := range holders {
		ring := slices.Concat(holders[i:], holders, holders)
		replicas := ring[:factor]
		target := replicas
		switch {
		case p.has(faultReassignment):
			target = ring[1 : factor+1]
		case p.has(faultElection):
			target = slices.Concat(replicas[1:], replicas[:1])
		}
		all = append(all, planPartition{protocol.TopicPartition{Topic: planTopic(factor), Partition: int32(i)}, replicas, target})
	}
	return all
}

func (p faultPlan) partitions() (all []planPartition) {
	for _, factor := range p.factors {
		all = append(all, p.partitionsOf(factor)...)
	}
	return all
}

// configsOf returns the settings of a topic. Records that are not synced survive a power loss only on another replica,
// and a second fault may take that one away.
func (p faultPlan) configsOf(factor int) map[string]string {
	configs := map[string]string{"min.insync.replicas": fmt.Sprint(min(p.minISR, factor))}
	if p.has(faultPowerLoss) && (factor == 1 || len(p.faults) > 1) {
		configs["flush.messages"] = "1"
	}
	return configs
}

func randomPlan(seed uint64) faultPlan {
	rnd := rand.New(rand.NewPCG(seed, 80))
	p := faultPlan{
		seed:    seed,
		brokers: oneOf[int32](rnd, 2, 3, 3, 3, 4, 4, 4, 5, 6, 7),
		minISR:  oneOf(rnd, 1, 2),
		session: oneOf(rnd, simulator.SessionTimeout, 18*time.Second),
	}
	p.successor = oneOf(rnd, p.brokersExcept(1)...)
	if p.brokers > 2 && rnd.IntN(4) == 0 {
		p.empty = oneOf(rnd, p.brokersExcept()...)
	}
	switch {
	case len(p.brokersExcept(p.empty)) == 2:
		p.factors = []int{1, 2}
	case rnd.IntN(3) == 0:
		p.factors = []int{3}
	default:
		p.factors = []int{1, 2, 3}
	}
	first := p.randomFault(rnd, oneOf(rnd, faultKinds...), p.randomVictim(rnd))
	first.at = planLead
	p.faults = []planFault{first}
	// Failed authentication and full limits show only when a broker needs new connections.
	if p.has(faultAuthentication, faultCertificate, faultCrowd) || rnd.IntN(2) == 0 {
		p.faults = append(p.faults, p.secondFault(rnd, first))
	}
	return p
}

func oneOf[T any](rnd *rand.Rand, choices ...T) T { return choices[rnd.IntN(len(choices))] }

// randomVictim prefers the controller.
func (p faultPlan) randomVictim(rnd *rand.Rand) int32 {
	return oneOf(rnd, append(p.brokersExcept(), 1)...)
}

// secondFault begins with the first one, during it, or soon after it.
func (p faultPlan) secondFault(rnd *rand.Rand, first planFault) planFault {
	victim := oneOf(rnd, first.victim, p.randomVictim(rnd))
	kind := oneOf(rnd, faultKinds...)
	if p.has(faultAuthentication, faultCertificate) && rnd.IntN(2) == 0 {
		f := p.randomFault(rnd, faultPause, first.victim)
		f.at = first.at + time.Second
		f.length = 3 * time.Second
		return f
	}
	for p.excludes(kind) {
		kind = oneOf(rnd, faultKinds...)
	}
	f := p.randomFault(rnd, kind, victim)
	f.at = first.at + oneOf(rnd, 0, time.Second, 4*time.Second, 10*time.Second)
	return f
}

// excludes reports whether the plan can take no fault of this kind any more.
func (p faultPlan) excludes(kind faultKind) bool {
	for _, once := range [][]faultKind{
		{faultPowerLoss}, {faultCrowd}, {faultReassignment, faultElection}, {faultSilentServer, faultRefusingServer},
	} {
		if slices.Contains(once, kind) && p.has(once...) {
			return true
		}
	}
	return false
}

func (p faultPlan) randomFault(rnd *rand.Rand, kind faultKind, victim int32) planFault {
	others := p.brokersExcept(victim)
	rnd.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	f := planFault{kind: kind, victim: victim, length: oneOf[time.Duration](rnd, 15, 20, 25) * time.Second}
	switch kind {
	case faultKill, faultPowerLoss, faultPause, faultZooKeeperDown:
		f.length = oneOf[time.Duration](rnd, 1, 3, 10, 22) * time.Second
	case faultPauses:
		f.pause = oneOf[time.Duration](rnd, 1000, 1500, 2000) * time.Millisecond
		f.length = 4*pausePeriod + f.pause
	case faultLink, faultOneWay, faultBlock, faultFlapping, faultJitter:
		f.others = others[:1]
	case faultSteps:
		f.others = others[:1]
		f.length = 25 * time.Second
	case faultSplit, faultHalfIsolated:
		f.others = others[:p.brokers/2-1]
		f.length = 25 * time.Second
	case faultAuthentication, faultCertificate:
		f.length = 42 * time.Second // a broker may wait 30 s for its roles
	case faultReassignment, faultElection, faultNewController, faultCrowd:
		f.length = 2 * time.Second
	}
	return f
}
