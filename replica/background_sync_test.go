package replica

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A transfer goes on during one sync, waits before the next one, and gets each error.
func TestBackgroundSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := []error{nil, syscall.EIO}
		s := backgroundSync{sync: func() (err error) {
			time.Sleep(time.Second)
			err, results = results[0], results[1:]
			return err
		}}
		for i, step := range []struct {
			bytes int
			waits time.Duration
			err   error
		}{{syncStep, 0, nil}, {syncStep - 1, 0, nil}, {1, time.Second, nil}, {syncStep, time.Second, syscall.EIO}} {
			begun := time.Now()
			if err := s.add(step.bytes); !errors.Is(err, step.err) || time.Since(begun) != step.waits {
				t.Errorf("step %d has waited %v and got %v, want %v and %v", i, time.Since(begun), err, step.waits, step.err)
			}
		}
		if err := s.wait(); err != nil {
			t.Errorf("no sync runs, but wait returns %v", err)
		}
	})
}
