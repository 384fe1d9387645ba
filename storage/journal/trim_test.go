package journal

import (
	"sync"
	"testing"
	"time"
)

// slowLogs counts how many of its logs are being synced at the same time.
type slowLogs struct {
	mu                   sync.Mutex
	running, most, syncs int
}

// slowLog takes a millisecond for each sync.
type slowLog struct{ all *slowLogs }

func (*slowLog) Journaled(Span) {}

func (s *slowLog) Sync() error {
	s.all.count(1)
	time.Sleep(time.Millisecond)
	s.all.count(-1)
	return nil
}

func (s *slowLogs) count(change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running += change
	s.most = max(s.most, s.running)
	s.syncs += max(change, 0)
}

func TestTrimIsOnlyAsFastAsItMustBe(t *testing.T) {
	const logs = 200
	for _, c := range []struct {
		name        string
		betweenAdds time.Duration // each takes a 16th of the ring
		want        int           // the most syncs at the same time
	}{
		{"the ring fills slowly", time.Minute, 1},
		{"the ring fills quickly", 10*time.Millisecond + time.Microsecond, trimWorkers}, // never at the end of a sync,
	} {
		t.Run(c.name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				var all slowLogs
				var hold Hold
				busy := &slowLog{&all}
				for range logs {
					l.Add(&slowLog{&all}, Span{}, []byte("x"), &hold)
				}
				hold.Release()
				for range 16 {
					time.Sleep(c.betweenAdds)
					l.Add(busy, Span{}, []byte("x"), nil)
				}
				time.Sleep(time.Second)
				all.mu.Lock()
				defer all.mu.Unlock()
				if all.syncs <= logs {
					t.Errorf("there were %d syncs, want one for the busy log and for each of the %d others", all.syncs, logs)
				}
				if all.most != c.want {
					t.Errorf("%d logs were synced at a time, want %d", all.most, c.want)
				}
				if n := l.Overflows.Value(); n > 0 {
					t.Errorf("%d appends have found no room", n)
				}
			})
		})
	}
}
