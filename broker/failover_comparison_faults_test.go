package broker_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// faultKind is a kind of fault in a plan.
type faultKind string

const (
	faultKill           faultKind = "is killed"
	faultPowerLoss      faultKind = "loses its power"
	faultPause          faultKind = "pauses"
	faultPauses         faultKind = "pauses again and again"
	faultLink           faultKind = "loses its link to"
	faultOneWay         faultKind = "gets no packet through to"
	faultBlock          faultKind = "cannot connect to"
	faultFlapping       faultKind = "has a flapping link to"
	faultJitter         faultKind = "has a jittery link to"
	faultPeers          faultKind = "is cut from its peers"
	faultSteps          faultKind = "is cut from its peers in two steps, first from"
	faultZooKeeper      faultKind = "is cut from ZooKeeper"
	faultIsolated       faultKind = "is cut from its peers and ZooKeeper"
	faultHalfIsolated   faultKind = "is cut from the rest and ZooKeeper, together with"
	faultSplit          faultKind = "is cut from the rest, together with"
	faultAuthentication faultKind = "fails to authenticate with its peers"
	faultCertificate    faultKind = "has a certificate that its peers do not accept when they connect"
	faultSilentServer   faultKind = "has a first ZooKeeper server that goes silent"
	faultRefusingServer faultKind = "has a first ZooKeeper server that is killed"

	// These have no victim.
	faultZooKeeperDown faultKind = "ZooKeeper is down"
	faultReassignment  faultKind = "each partition moves on by one broker"
	faultElection      faultKind = "each partition elects its second replica"
	faultNewController faultKind = "/controller is deleted"
	faultCrowd         faultKind = "clients come to fill the connection limit of each broker's TLS listener, and stay"
)

var faultsWithoutVictim = []faultKind{faultZooKeeperDown, faultReassignment, faultElection, faultNewController, faultCrowd}

var faultKinds = append([]faultKind{
	faultKill, faultPowerLoss, faultPause, faultPauses, faultLink, faultOneWay, faultBlock, faultFlapping, faultJitter, faultPeers, faultSteps,
	faultZooKeeper, faultIsolated, faultHalfIsolated, faultSplit, faultAuthentication, faultCertificate, faultSilentServer, faultRefusingServer,
}, faultsWithoutVictim...)

const (
	pausePeriod = 6 * time.Second // from the start of a pause to the start of the next
	flapPeriod  = 5 * time.Second
	flapDown    = 3 * time.Second
	stepDelay   = 10 * time.Second
	heavyJitter = 600 * time.Millisecond // in each direction; it stands for the loss of packets
)

// planFault is a fault of a plan.
type planFault struct {
	kind       faultKind
	victim     int32
	others     []int32 // the other end of a link, or the rest of the victim's side
	at, length time.Duration
	pause      time.Duration // the length of each of faultPauses
}

func (f planFault) String() string {
	text := fmt.Sprintf("from %v to %v: ", f.at, f.at+f.length)
	if slices.Contains(faultsWithoutVictim, f.kind) {
		return text + string(f.kind)
	}
	text += fmt.Sprintf("broker %d %s", f.victim, f.kind)
	if f.others != nil {
		text += fmt.Sprint(" ", f.others)
	}
	if f.pause > 0 {
		text += fmt.Sprintf(", for %v every %v", f.pause, pausePeriod)
	}
	return text
}

// events counts each repetition and each step. A crowd is no event, because it must cost the brokers no time.
func (f planFault) events() int {
	switch f.kind {
	case faultSteps:
		return 2
	case faultCrowd:
		return 0
	}
	return len(f.spans())
}

// side returns the victim and the brokers that share its fate.
func (f planFault) side() []int32 {
	if f.kind == faultSplit || f.kind == faultHalfIsolated {
		return append([]int32{f.victim}, f.others...)
	}
	return []int32{f.victim}
}

// planSpan is a time in a plan. It excludes its end.
type planSpan struct{ from, to time.Duration }

func (s planSpan) length() time.Duration { return s.to - s.from }

func (s planSpan) String() string { return fmt.Sprintf("%.1f-%.1f", s.from.Seconds(), s.to.Seconds()) }

// spans returns the repetitions of the fault.
func (f planFault) spans() (all []planSpan) {
	period, lasts := f.length, f.length
	switch f.kind {
	case faultPauses:
		period, lasts = pausePeriod, f.pause
	case faultFlapping:
		period, lasts = flapPeriod, flapDown
	}
	for at := f.at; at < f.at+f.length; at += period {
		all = append(all, planSpan{at, at + lasts})
	}
	return all
}

// defect is one thing that is broken. Faults consist of defects, and two faults may share one.
type defect struct {
	kind     defectKind
	from, to string // the hosts of a link
	number   int    // of a broker or a front of ZooKeeper
}

type defectKind int

const (
	wayCut defectKind = iota
	wayBlocked
	wayRejected
	wayJittery
	brokerKilled
	brokerOff
	frontKilled
	frontOff
	zooKeeperStopped
	limitsFilled // it is never mended, so the cluster must recover in spite of it
)

// defectsAt returns what is broken at a time.
func (p faultPlan) defectsAt(at time.Duration) (all defects) {
	for _, f := range p.faults {
		if slices.ContainsFunc(f.spans(), func(s planSpan) bool { return s.from <= at && at < s.to }) {
			all = append(all, p.defectsOf(f, at-f.at)...)
		}
	}
	return all
}

// changes returns the times at which defects may begin or end, in order.
func (p faultPlan) changes() (times []time.Duration) {
	for _, f := range p.faults {
		for _, s := range f.spans() {
			times = append(times, s.from, s.to)
		}
		if f.kind == faultSteps {
			times = append(times, f.at+stepDelay)
		}
	}
	slices.Sort(times)
	return slices.Compact(times)
}

// defectsOf returns the defects of a fault that has lasted for a while.
func (p faultPlan) defectsOf(f planFault, lasted time.Duration) defects {
	side := hostsOf(f.side())
	rest := hostsOf(p.brokersExcept(f.side()...))
	others := hostsOf(f.others)
	switch f.kind {
	case faultKill:
		return defects{{kind: brokerKilled, number: int(f.victim)}}
	case faultPowerLoss:
		return defects{{kind: brokerOff, number: int(f.victim)}}
	case faultPause, faultPauses:
		return bothWays(wayCut, side, slices.Concat(rest, frontHosts(), []string{simulator.ClientHost}))
	case faultLink, faultFlapping:
		return bothWays(wayCut, side, others)
	case faultOneWay:
		return defects{{kind: wayCut, from: side[0], to: others[0]}}
	case faultBlock:
		return defects{{kind: wayBlocked, from: side[0], to: others[0]}}
	case faultJitter:
		return bothWays(wayJittery, side, others)
	case faultPeers, faultSplit:
		return bothWays(wayCut, side, rest)
	case faultSteps:
		if lasted < stepDelay {
			return bothWays(wayCut, side, others)
		}
		return bothWays(wayCut, side, rest)
	case faultZooKeeper:
		return bothWays(wayCut, side, frontHosts())
	case faultIsolated, faultHalfIsolated:
		return bothWays(wayCut, side, slices.Concat(rest, frontHosts()))
	case faultAuthentication:
		return bothWays(wayRejected, side, rest)
	case faultCertificate:
		return slices.DeleteFunc(bothWays(wayRejected, side, rest), func(d defect) bool { return d.from == side[0] })
	case faultSilentServer:
		return defects{{kind: frontOff, number: firstFront(f.victim)}}
	case faultRefusingServer:
		return defects{{kind: frontKilled, number: firstFront(f.victim)}}
	case faultZooKeeperDown:
		return defects{{kind: zooKeeperStopped}}
	case faultCrowd:
		return defects{{kind: limitsFilled}}
	}
	return nil // an operator's command breaks nothing
}

func bothWays(kind defectKind, these, those []string) (all defects) {
	for _, a := range these {
		for _, b := range those {
			all = append(all, defect{kind: kind, from: a, to: b}, defect{kind: kind, from: b, to: a})
		}
	}
	return all
}

func hostsOf(brokers []int32) (machines []string) {
	for _, id := range brokers {
		machines = append(machines, simulator.BrokerHost(id))
	}
	return machines
}

func frontHosts() (machines []string) {
	for i := range simulator.FrontCount {
		machines = append(machines, simulator.FrontHost(i))
	}
	return machines
}

// firstFront returns the front of ZooKeeper that a broker dials first.
func firstFront(broker int32) int { return int(broker-1) % simulator.FrontCount }
