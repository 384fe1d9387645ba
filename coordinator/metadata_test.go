package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
)

// The keys with a label of a change take its step. The keys of a partition that is loading take it before they
// are served, in the order of the changes.
func TestMetadataStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps []string
		l := start(t, coordinatortest.New(), func(cfg *counterConfig) {
			cfg.Index = &Index[*counter]{
				Labels:   func(*counter) []string { return []string{"a", "b", "a"} },
				Revision: func(*counter) uint64 { return 1 },
			}
			cfg.OnMetadata = func(change MetadataChange) MetadataStep[*counter, func()] {
				return func(c *counter, now time.Time, fx *Effects[func()]) {
					steps = append(steps, c.key+" "+change.Created[0])
					c.add(now, &addition{n: 10}, fx)
				}
			}
		})
		defer l.r.Stop()
		served, loading := keyIn(0), keyIn(1)
		l.expectAdded(l.add(served, 1), 1, nil)
		l.expectAdded(l.add(loading, 2), 2, nil)
		follow(l.r, l.log, 1, 6)
		l.log.Reads = make(chan struct{})
		lead(l.r, l.log, 1, 7)
		synctest.Wait()
		for _, topic := range []string{"a", "ignored", "b"} {
			l.r.MetadataChanged(MetadataChange{Created: []string{topic}})
		}
		close(l.log.Reads)
		synctest.Wait()
		if want := []string{served + " a", served + " b", loading + " a", loading + " b"}; !slices.Equal(steps, want) {
			t.Errorf("steps %q, want %q", steps, want)
		}
		l.expect(served, 21)
		l.expect(loading, 22)
	})
}
