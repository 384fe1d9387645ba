package coordinator

import (
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
)

// Each synced batch costs an fsync on all replicas, so other writes between the synced ones must not split it.
func TestWaitingWritesShareOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, coordinatortest.New())
		defer l.r.Stop()
		e, err := l.r.GetOrCreate(keyIn(1))
		if err != nil {
			t.Fatal(err)
		}
		l.log.Hold(true)
		for i := range 21 {
			var fx Effects[func()]
			m, now := e.Begin()
			m.add(now, &addition{n: 1, kind: Kind{Synced: i > 0 && i%2 == 0}}, &fx)
			e.End(&fx)
		}
		l.log.Acknowledge(nil, false)
		synctest.Wait()
		l.expect(keyIn(1), 21)
		if batches := l.log.Batches(1); len(batches) != 2 || batches[0].WantsSync() || !batches[1].WantsSync() {
			t.Errorf("%d batches, want one for the first write and a synced one for all others", len(batches))
		}
	})
}
