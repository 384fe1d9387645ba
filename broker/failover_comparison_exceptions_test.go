package broker_test

import (
	"slices"
	"sync"
	"testing"
)

// comparisonException is a case in which a producer may stand longer with fail-over than without.
type comparisonException struct {
	name    string
	reason  string
	applies func(plan faultPlan, p planPartition, acks int16) bool
}

var comparisonExceptions = []comparisonException{
	{
		name:   "a broker that has lost ZooKeeper closes",
		reason: "It may have been replaced, and cannot know its roles. Without fail-over it goes on, and may lose what it acknowledges.",
		applies: func(plan faultPlan, p planPartition, _ int16) bool {
			return slices.ContainsFunc(plan.faults, func(f planFault) bool {
				loses := f.kind == faultZooKeeper || f.kind == faultIsolated || f.kind == faultHalfIsolated
				loses = loses || f.kind == faultPause && f.length >= plan.session
				return loses && slices.ContainsFunc(f.side(), p.isOn)
			})
		},
	},
	{
		name:   "new connections fail authentication",
		reason: "Only the old connections work. A new leader, a new controller and a repaired link need new ones.",
		applies: func(plan faultPlan, _ planPartition, _ int16) bool {
			return len(plan.faults) > 1 && plan.has(faultAuthentication, faultCertificate)
		},
	},
}

// exceptionUses counts the producers that each exception has excused.
type exceptionUses struct {
	mu     sync.Mutex
	counts map[string]int
}

// countExceptions logs the counts when the test and its subtests have ended.
func countExceptions(t *testing.T) *exceptionUses {
	u := &exceptionUses{counts: map[string]int{}}
	t.Cleanup(func() {
		for _, e := range comparisonExceptions {
			t.Logf("the exception %q has excused %d producers. %s", e.name, u.counts[e.name], e.reason)
		}
	})
	return u
}

func (u *exceptionUses) excuse(plan faultPlan, p planPartition, acks int16) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, e := range comparisonExceptions {
		if e.applies(plan, p, acks) {
			u.counts[e.name]++
			return true
		}
	}
	return false
}
