package broker_test

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// TestFailoverComparisonCases is TestFailoverComparison for plans in which fail-over has once done harm, or too little.
// GRACCHUS_CLUSTER_SEEDS=1 shows the brokers' logs.
func TestFailoverComparisonCases(t *testing.T) {
	simulator.SkipLong(t)
	const second = time.Second
	mixed, three := []int{1, 2, 3}, []int{3}
	plan := func(brokers, empty int32, factors []int, faults ...planFault) faultPlan {
		for i := range faults {
			faults[i].at += planLead
		}
		return faultPlan{seed: 1, brokers: brokers, empty: empty, successor: 2, factors: factors, minISR: 2, session: 18 * second, faults: faults}
	}
	uses := countExceptions(t)
	for _, c := range []struct {
		name string
		plan faultPlan
	}{
		{"five pauses", plan(3, 0, mixed,
			planFault{kind: faultPauses, victim: 2, pause: 2 * second, length: 4*pausePeriod + 2*second})},
		{"broken link of an empty broker", plan(4, 4, mixed,
			planFault{kind: faultLink, victim: 4, others: []int32{2}, length: 25 * second})},
		{"one broker cannot connect to another", plan(3, 0, mixed,
			planFault{kind: faultBlock, victim: 3, others: []int32{2}, length: 30 * second})},
		{"two and two with ZooKeeper", plan(4, 0, three,
			planFault{kind: faultSplit, victim: 3, others: []int32{4}, length: 20 * second})},
		{"an election while two are cut from two", plan(4, 4, three,
			planFault{kind: faultSplit, victim: 2, others: []int32{4}, length: 12 * second},
			planFault{kind: faultElection, at: 4 * second, length: 2 * second})},
		{"a reassignment while a ZooKeeper server is silent", faultPlan{seed: 51, brokers: 6, successor: 3, factors: mixed, minISR: 2,
			session: 6 * second, faults: []planFault{
				{kind: faultReassignment, at: planLead, length: 2 * second},
				{kind: faultSilentServer, victim: 5, at: planLead, length: 25 * second}}}},
		{"three and four with ZooKeeper", faultPlan{seed: 434, brokers: 7, empty: 6, successor: 7, factors: mixed, minISR: 1, session: 6 * second,
			faults: []planFault{{kind: faultSplit, victim: 7, others: []int32{6, 4}, at: planLead, length: 25 * second}}}},
		{"expired certificate and a pause", plan(3, 0, three,
			planFault{kind: faultCertificate, victim: 2, length: 45 * second},
			planFault{kind: faultPause, victim: 2, at: second, length: 3 * second})},
		{"two of four are isolated", plan(4, 0, three,
			planFault{kind: faultHalfIsolated, victim: 3, others: []int32{4}, length: 30 * second})},
		{"one of two is isolated", plan(2, 0, []int{2},
			planFault{kind: faultIsolated, victim: 2, length: 30 * second})},
		{"the controller loses its links in steps", plan(3, 0, three,
			planFault{kind: faultSteps, victim: 1, others: []int32{2}, length: 30 * second})},
		{"a cut while clients fill the limits", plan(3, 0, three,
			planFault{kind: faultCrowd, length: 2 * second},
			planFault{kind: faultPeers, victim: 3, at: second, length: 4 * second})},
		{"flapping link", plan(3, 0, three,
			planFault{kind: faultFlapping, victim: 2, others: []int32{3}, length: 30 * second})},
		{"lossy link", plan(3, 0, three,
			planFault{kind: faultJitter, victim: 2, others: []int32{3}, length: 30 * second})},
		{"lossy link of the controller", faultPlan{seed: 8363, brokers: 3, successor: 3, factors: mixed, minISR: 1, session: 6 * second,
			faults: []planFault{{kind: faultJitter, victim: 1, others: []int32{3}, at: planLead, length: 25 * second}}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			logger := slog.New(slog.DiscardHandler)
			if os.Getenv("GRACCHUS_CLUSTER_SEEDS") == "1" {
				logger = slog.New(slog.NewTextHandler(t.Output(), nil))
			}
			compareFailover(t, c.plan, logger, uses)
		})
	}
}
