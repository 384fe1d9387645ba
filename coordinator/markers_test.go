package coordinator

import (
	"fmt"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
)

// A marker reaches only the keys that have written in the producer's transaction, or that were loaded
// with it. A key gets further markers as long as it says that the transaction is open.
func TestMarkerStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps []string
		stillOpen := false
		l := start(t, coordinatortest.New(), func(cfg *counterConfig) {
			cfg.Transactions = &Transactions[*counter, func()]{
				Open: func(c *counter) iter.Seq[int64] { return slices.Values([]int64{c.value}) },
				End: func(c *counter, _ time.Time, m Marker, _ *Effects[func()]) bool {
					steps = append(steps, fmt.Sprint(c.key, " ", m))
					return stillOpen
				},
			}
		})
		defer l.r.Stop()
		expect := func(partition int32, m Marker, keys ...string) {
			t.Helper()
			steps = nil
			l.r.MarkerWritten(partition, m)
			var want []string
			for _, key := range keys {
				want = append(want, fmt.Sprint(key, " ", m))
			}
			if !slices.Equal(steps, want) {
				t.Errorf("marker %v in partition %d: steps %q, want %q", m, partition, steps, want)
			}
		}
		inside, outside := keyIn(0), keyIn(1)
		l.expectAdded(l.add(outside, 9), 9, nil)
		e, err := l.r.GetOrCreate(inside)
		if err != nil {
			t.Fatal(err)
		}
		e.step(func(c *counter, now time.Time, fx *Effects[func()]) {
			c.add(now, &addition{n: 1, kind: Kind{Transactional: true, ProducerID: 7}}, fx)
		})
		expect(1, Marker{ProducerID: 7})
		expect(5, Marker{ProducerID: 7}) // this broker does not lead it
		expect(0, Marker{ProducerID: 8})
		stillOpen = true
		expect(0, Marker{ProducerID: 7, Offset: 1}, inside)
		stillOpen = false
		expect(0, Marker{ProducerID: 7, Commit: true, Offset: 2}, inside)
		expect(0, Marker{ProducerID: 7, Offset: 3})

		// Open says that the value of a loaded counter is a producer id.
		follow(l.r, l.log, 1, 6)
		l.log.Reads = make(chan struct{})
		lead(l.r, l.log, 1, 7)
		expect(1, Marker{ProducerID: 9})
		close(l.log.Reads)
		synctest.Wait()
		if want := []string{fmt.Sprint(outside, " ", Marker{ProducerID: 9})}; !slices.Equal(steps, want) {
			t.Errorf("after the load: steps %q, want %q", steps, want)
		}
	})
}
