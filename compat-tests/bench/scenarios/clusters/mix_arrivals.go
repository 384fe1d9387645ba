package clusters

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// mixArrivals collects the latencies of numbered records in several consumer groups. It is safe for concurrent use.
type mixArrivals struct {
	mu        sync.Mutex
	seen      [][]bool // by group and number
	count     int
	latencies []float64 // in ms, since the last await
}

func newMixArrivals(groups int) *mixArrivals { return &mixArrivals{seen: make([][]bool, groups)} }

// add counts only the first arrival of a record in a group. A group may get it again after a rebalance.
func (a *mixArrivals) add(group, number int, latency time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.seen[group]) <= number {
		a.seen[group] = append(a.seen[group], false)
	}
	if !a.seen[group][number] {
		a.seen[group][number] = true
		a.count++
		a.latencies = append(a.latencies, latency.Seconds()*1e3)
	}
}

// await waits until each group has so many records. It returns the new latencies, sorted.
func (a *mixArrivals) await(records int, limit time.Duration) ([]float64, error) {
	var latencies []float64
	var missing int
	arrived := poll.Within(limit).Every(5 * time.Millisecond).Reaches(func() bool {
		latencies, missing = a.take(records)
		return missing == 0
	})
	if !arrived {
		return nil, fmt.Errorf("the groups lack %d records after %v", missing, limit)
	}
	slices.Sort(latencies)
	return latencies, nil
}

// take removes and returns the latencies if no record is missing.
func (a *mixArrivals) take(records int) (latencies []float64, missing int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if missing = records*len(a.seen) - a.count; missing == 0 {
		latencies, a.latencies = a.latencies, nil
	}
	return latencies, missing
}
