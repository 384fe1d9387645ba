package peer

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// slowBatcher is a Batcher whose requests stay in flight until the test responds.
type slowBatcher struct {
	Batcher[string]
	t       *testing.T
	respond chan struct{}

	sentMu sync.Mutex
	sent   []string // "broker/purpose:items"
}

func newSlowBatcher(t *testing.T) *slowBatcher {
	b := &slowBatcher{t: t, respond: make(chan struct{})}
	b.Tasks = &async.Group{}
	b.Purpose = 5
	b.Send = func(ctx context.Context, to Target, batch []string) {
		b.sentMu.Lock()
		b.sent = append(b.sent, fmt.Sprintf("%d/%d:%s", to.Broker, to.Purpose, strings.Join(batch, "")))
		b.sentMu.Unlock()
		select {
		case <-b.respond:
		case <-ctx.Done():
		}
	}
	t.Cleanup(b.Tasks.Stop)
	return b
}

// expect checks the requests since the last call.
func (b *slowBatcher) expect(want ...string) {
	b.t.Helper()
	synctest.Wait()
	b.sentMu.Lock()
	defer b.sentMu.Unlock()
	slices.Sort(b.sent)
	if !slices.Equal(b.sent, want) {
		b.t.Errorf("sent %q, want %q", b.sent, want)
	}
	b.sent = nil
}

func TestItemsShareTheNextRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSlowBatcher(t)
		b.Add(1, "a", "b")
		b.expect("1/5:ab")
		b.Add(1, "c")
		b.Add(1, "d", "e")
		b.Remove(1, func(item string) bool { return item == "a" || item == "d" })
		b.Remove(3, func(string) bool { return true })
		b.expect()
		b.respond <- struct{}{}
		b.expect("1/5:ce")
		b.Add(2, "f") // another broker does not wait
		b.expect("2/5:f")
		close(b.respond)
		b.expect()
		if len(b.queues) > 0 {
			t.Errorf("an idle batcher has %d queues", len(b.queues))
		}
		b.Add(1, "g")
		b.expect("1/5:g")
	})
}

func TestTakeLimitsABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSlowBatcher(t)
		b.Take = func(waiting []string) (batch, rest []string) {
			n := min(len(waiting), 2)
			return waiting[:n], waiting[n:]
		}
		b.Add(1, "a", "b", "c")
		b.expect("1/5:ab")
		b.Add(1, "d", "e")
		close(b.respond)
		b.expect("1/5:cd", "1/5:e")
	})
}

func TestItemsUseFreeConnectionsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSlowBatcher(t)
		b.Connections = 2
		b.Add(1, "a")
		b.expect("1/5:a")
		b.Add(1, "b")
		b.Add(1, "c")
		b.Add(1, "d")
		b.expect("1/6:b")
		b.respond <- struct{}{} // to the request that has waited longest
		b.expect("1/5:cd")
		b.respond <- struct{}{}
		b.expect()
		b.Add(1, "e")
		b.expect("1/6:e")
	})
}

// The callers of the waiting items need a result, too.
func TestStopHandsOverTheWaitingItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSlowBatcher(t)
		b.Add(1, "a")
		b.expect("1/5:a")
		b.Add(1, "b")
		b.Tasks.Stop()
		b.expect("1/5:b")
		for range 2 {
			if b.Add(1, "c") {
				t.Error("Add returns true after the stop")
			}
		}
		b.expect()
	})
}
