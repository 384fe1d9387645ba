package journal

import (
	"testing"
	"testing/synctest"
)

func TestHold(t *testing.T) {
	for name, end := range map[string]func(*lab, *Hold, *fakeLog){
		"it is released":   func(_ *lab, h *Hold, _ *fakeLog) { h.Release() },
		"its caller waits": func(l *lab, _ *Hold, f *fakeLog) { must(l.t, l.Wait(func() bool { return f.journaled.Load() > 0 })) },
		"another caller appends": func(l *lab, _ *Hold, _ *fakeLog) {
			l.Add(&fakeLog{id: 2}, Span{Log: 2, To: 1}, []byte("x"), nil)
		},
		"the group grows large": func(l *lab, h *Hold, _ *fakeLog) {
			l.Add(&fakeLog{id: 2}, Span{Log: 2, To: 1}, make([]byte, minCapacity/16), h)
		},
	} {
		t.Run("ends when "+name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				var hold Hold
				log := &fakeLog{id: 1}
				l.Add(log, Span{Log: 1, To: 1}, []byte("a"), &hold)
				synctest.Wait()
				if log.journaled.Load() != 0 {
					t.Fatal("the entry was committed during the hold")
				}
				end(l, &hold, log)
				synctest.Wait()
				if log.journaled.Load() != 1 {
					t.Error("the entry is not committed")
				}
			})
		})
	}
}

func TestHoldServesSeveralJournals(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		cfg := l.cfg
		cfg.Dir = "/b"
		must(t, l.mem.MkdirAll(cfg.Dir, 0o755))
		second := New(cfg)
		must(t, second.Begin())
		defer second.Stop()
		var hold Hold
		logs := map[*Journal]*fakeLog{l.Journal: {id: 1}, second: {id: 2}}
		for j, log := range logs {
			j.Add(log, Span{Log: log.id, To: 1}, []byte("a"), &hold)
		}
		hold.Release()
		synctest.Wait()
		for _, log := range logs {
			if log.journaled.Load() != 1 {
				t.Errorf("the entry of log %d is not committed", log.id)
			}
		}
	})
}
