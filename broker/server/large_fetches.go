package server

import (
	"sync"
	"time"

	sysbudget "github.com/gracchus-mq/gracchus/internal/sys/budget"
)

const (
	// largeFetchBytes is the size of a fetch that names 130 to 250 partitions, depending on its version.
	largeFetchBytes = 4 << 10
	// longestTurn is how long a fetch may keep its turn. A longer one probably waits for a disk, and needs no processor.
	longestTurn = 20 * time.Millisecond
)

// largeFetches lets the large fetches of clients take turns. A consumer without a session names all its partitions in each
// fetch. Hundreds of such fetches that are ready to run would delay every other goroutine, until the broker misses its probes.
// It is safe for concurrent use.
type largeFetches struct {
	turns chan struct{} // has an element for each fetch that has its turn
	waits sysbudget.Shortages

	mu     sync.Mutex
	timers map[*conn]*time.Timer // they end the turns
}

func newLargeFetches(atOnce int) *largeFetches {
	return &largeFetches{turns: make(chan struct{}, max(atOnce, 1)), timers: map[*conn]*time.Timer{}}
}

// await waits for a turn. If it succeeds, end must follow.
func (f *largeFetches) await(c *conn) error {
	if err := c.acquire(f.turns, &f.waits); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.timers[c] = time.AfterFunc(longestTurn, f.free)
	return nil
}

// end ends a turn, unless its time is over already.
func (f *largeFetches) end(c *conn) {
	f.mu.Lock()
	timer := f.timers[c]
	delete(f.timers, c)
	f.mu.Unlock()
	if timer.Stop() {
		f.free()
	}
}

func (f *largeFetches) free() { <-f.turns }

func (f *largeFetches) usage(name string) sysbudget.Usage {
	return f.waits.Usage(name, int64(cap(f.turns)), int64(len(f.turns)))
}
