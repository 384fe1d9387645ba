package simulator

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
)

// Event is a fault or its end at a scheduled time.
type Event struct {
	After time.Duration
	Do    func()
}

// Schedule chooses the faults of a round. Each has its own random source, so that they do not
// influence each other. All faults have ended at the end of the round.
func (c *Cluster) Schedule(rnd *rand.Rand, faults []Fault, length time.Duration) []Event {
	var events []Event
	total := 0
	for _, f := range faults {
		total += f.Odds
	}
	for range 2 + rnd.IntN(5) {
		n := rnd.IntN(total)
		i := 0
		for ; n >= faults[i].Odds; i++ {
			n -= faults[i].Odds
		}
		f := faults[i]
		own := rand.New(rand.NewPCG(rnd.Uint64(), 0))
		at, lasts := time.Duration(rnd.Int64N(int64(length))), time.Duration(rnd.ExpFloat64()*float64(3*time.Second))
		var heal func()
		events = append(events,
			Event{After: at, Do: func() {
				var whom string
				whom, heal = f.Cause(c, own)
				c.Note("%s: %s", whom, f.Name)
			}},
			Event{After: min(at+lasts, length), Do: func() {
				if heal != nil {
					c.Note("over: %s", f.Name)
					heal()
				}
			}})
	}
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.After, b.After) })
	return events
}

// Play runs a schedule, and then ends the remaining faults.
func (c *Cluster) Play(events []Event) {
	began := time.Now()
	for _, e := range events {
		time.Sleep(time.Until(began.Add(e.After)))
		e.Do()
	}
	c.heal()
}

// heal ends all faults.
func (c *Cluster) heal() {
	c.Net.Clear()
	c.ZooKeeper.Start()
	for _, n := range c.Nodes {
		n.Start()
	}
	c.clientsTroubled.Store(false)
	c.healedAt.Store(time.Now().UnixNano())
	c.Note("healed")
}

// reachableSince reports whether brokers and clients have been connected since a time. That excludes simnet.Resend after the last heal,
// because messages that a cut link has delayed still arrive then.
func (c *Cluster) reachableSince(since time.Time) bool {
	return !c.clientsTroubled.Load() && c.healedAt.Load()+int64(simnet.Resend) <= since.UnixNano()
}
