package txn

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// Events that come after the end of a leadership change nothing.
func TestResigned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, x := newLeader(t)
		p := l.c.ids.Partitions()[1]
		pid, epoch := l.producer(x)
		is(t, "add", <-l.add(x, pid, epoch, "t-0"), nil)
		h, err := p.Get(x)
		if err != nil {
			t.Fatal(err)
		}
		v := h.Lock().logValue
		h.Unlock()
		v.state = PrepareCommit
		l.follows(1, 6)
		nothing := func(what string) {
			t.Helper()
			synctest.Wait()
			l.expectIn("t-0", "")
			if n := l.c.Stats().PendingCompletion; n != 0 {
				t.Errorf("%s: %d transactions still wait for their markers", what, n)
			}
			if used := l.c.ids.Usage(); used != (coordinator.Usage{}) {
				t.Errorf("%s: %+v is still in use", what, used)
			}
		}

		// A transaction was prepared just before.
		l.c.markers.add(h, new(v))
		nothing("a decision")

		// A request has to get a new producer id.
		var got error
		l.c.withNewProducerID(p, &request{respond: func(r InitResult) { got = r.Err }})
		is(t, "a request", got, kerr.NotCoordinator)

		// A request found its id just before.
		var fx effects
		id, now := h.Begin()
		id.handle(now, &request{op: opEnd, id: x, producerID: pid, epoch: epoch, respond: func(r InitResult) { got = r.Err }}, &fx)
		got = nil
		h.End(&fx)
		is(t, "a request", got, kerr.NotCoordinator)
		markersWritten(h)
		nothing("an id")

		// A coordinator that has stopped sends nothing.
		l.leads(1, 7)
		synctest.Wait()
		running := l.c.ids.Partitions()[1]
		h, err = running.Get(x)
		if err != nil {
			t.Fatal(err)
		}
		l.c.markers.tasks.Stop()
		l.c.markers.add(h, new(v))
		if n := l.c.Stats().PendingCompletion; n != 0 {
			t.Errorf("after a stop %d transactions still wait for their markers", n)
		}
		l.c.Stop()
		nothing("a stop")
	})
}
