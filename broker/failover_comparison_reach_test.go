package broker_test

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// defects are all that is broken at one time.
type defects []defect

func (d defects) runs(broker int32) bool {
	return !slices.Contains(d, defect{kind: brokerKilled, number: int(broker)}) && !slices.Contains(d, defect{kind: brokerOff, number: int(broker)})
}

// between reports whether either direction of a link has a defect of one of the kinds.
func (d defects) between(a, b string, kinds ...defectKind) bool {
	return slices.ContainsFunc(d, func(x defect) bool {
		return slices.Contains(kinds, x.kind) && (x.from == a && x.to == b || x.from == b && x.to == a)
	})
}

// reachesZooKeeper relies on two facts: only one front fails, and a broker is cut from all fronts or none.
func (d defects) reachesZooKeeper(broker int32) bool {
	return d.runs(broker) && !slices.Contains(d, defect{kind: zooKeeperStopped}) && !d.between(simulator.BrokerHost(broker), simulator.FrontHost(0), wayCut)
}

// sideOf returns the brokers that packets of a broker can reach, also through others. It includes the broker.
func (p faultPlan) sideOf(broker int32, d defects) []int32 {
	side := []int32{broker}
	for i := 0; i < len(side); i++ {
		for _, peer := range p.brokersExcept(side...) {
			if d.runs(peer) && !d.between(simulator.BrokerHost(side[i]), simulator.BrokerHost(peer), wayCut) {
				side = append(side, peer)
			}
		}
	}
	return side
}

// canKnowAt reports whether a broker can learn that it was replaced, or must expect it.
func (p faultPlan) canKnowAt(broker int32, at time.Duration) bool {
	d := p.defectsAt(at)
	if d.reachesZooKeeper(broker) {
		return true
	}
	for _, peer := range p.brokersExcept(broker) {
		if d.reachesZooKeeper(peer) && !d.between(simulator.BrokerHost(broker), simulator.BrokerHost(peer), wayCut, wayBlocked, wayRejected, wayJittery) {
			return true
		}
	}
	side := p.sideOf(broker, d)
	return 2*len(side) <= int(p.brokers) && !slices.ContainsFunc(side, d.reachesZooKeeper)
}

// canKnow is canKnowAt for all of a span.
func (p faultPlan) canKnow(broker int32, during planSpan) bool {
	for _, at := range p.changes() {
		if during.from < at && at < during.to && !p.canKnowAt(broker, at) {
			return false
		}
	}
	return p.canKnowAt(broker, during.from)
}
