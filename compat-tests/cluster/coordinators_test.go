package cluster

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// coordinatedWorld is a world whose clients need coordinators.
type coordinatedWorld struct {
	world
	rate    *requestRate
	watches []*watch // for the clients' topics and the coordinators' topics
}

// Key types of FindCoordinator requests.
const (
	groupKey       = 0
	transactionKey = 1
)

// coordinatorOf returns the broker id of the coordinator of a group or transactional id. It
// returns 0 if the coordinator is unknown.
func (w *world) coordinatorOf(kind int8, key string) int {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorType, req.CoordinatorKeys, req.CoordinatorKey = kind, []string{key}, key // Kafka before 3.0 takes one
	bounded, cancel := context.WithTimeout(w.t.Context(), time.Second)
	defer cancel()
	resp, err := w.client.SeedBrokers()[w.random.IntN(3)].Request(bounded, req)
	if err != nil {
		return 0
	}
	found := resp.(*kmsg.FindCoordinatorResponse)
	if len(found.Coordinators) == 0 {
		return max(int(found.NodeID), 0)
	}
	return max(int(found.Coordinators[0].NodeID), 0)
}

// coordinator returns the coordinator's broker, or any broker if the coordinator is unknown.
func (w *world) coordinator(kind int8, key string) *harness.Member {
	if id := w.coordinatorOf(kind, key); id > 0 {
		return w.cluster.Member(id)
	}
	return w.any()
}

// kinds returns the kinds of n faults. The first two are a kill and a long pause, in random
// order. The others are "", which means any kind.
func (w *coordinatedWorld) kinds(n int) []string {
	kinds := []string{"is killed", "is paused"}
	w.random.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	return append(kinds, make([]string, max(n-len(kinds), 0))...)[:n]
}

// cause causes a fault. If other brokers must take over, it checks that they do so in time.
func (w *coordinatedWorld) cause(f fault) (victim int) {
	w.t.Helper()
	w.faultBegan = time.Now()
	w.rate.atFullSpeed(func() {
		time.Sleep(time.Duration(w.random.IntN(300)) * time.Millisecond) // rebalances may have ended or not
		if victim = f.cause(&w.world); f.failOver {
			took := timeUntil(w.t, takeover, "every partition has another leader", func() bool { return w.led(victim) })
			w.t.Logf("  broker %d is replaced after %v", victim, took.Round(time.Millisecond))
		}
	})
	return victim
}

// heal ends a fault. It returns the time until all partitions had a leader.
func (w *coordinatedWorld) heal(f fault, victim int) (took time.Duration) {
	w.t.Helper()
	w.rate.atFullSpeed(func() {
		f.heal(&w.world, victim)
		took = w.awaitLeaders(takeover, w.led)
	})
	return took
}

// led reports whether all watched partitions have leaders other than the victim.
func (w *coordinatedWorld) led(victim int) bool {
	for _, watch := range w.watches {
		if !watch.allLed(victim) {
			return false
		}
	}
	return true
}

func (w *coordinatedWorld) allInSync() bool {
	for _, watch := range w.watches {
		if !watch.allInSync() {
			return false
		}
	}
	return true
}
