package poll

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// recorder keeps the failure of a test.
type recorder struct{ failure string }

func (*recorder) Helper() {}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestPoll(t *testing.T) {
	after := func(d time.Duration) func() bool {
		end := time.Now().Add(d)
		return func() bool { return !time.Now().Before(end) }
	}
	for _, c := range []struct {
		name    string
		wait    func(TB)
		takes   time.Duration
		failure string
	}{
		{name: "true at once", wait: func(t TB) { Until(t, "a leader", after(0)) }},
		{name: "true later", wait: func(t TB) { Until(t, "a leader", after(25*time.Millisecond)) }, takes: 30 * time.Millisecond},
		{name: "another interval", wait: func(t TB) { Every(time.Second).Until(t, "a leader", after(1)) }, takes: time.Second},
		{name: "true at the limit", wait: func(t TB) { Until(t, "a leader", after(time.Minute)) }, takes: time.Minute},
		{
			name:    "never true",
			wait:    func(t TB) { Within(time.Second).Until(t, "a leader", after(time.Hour)) },
			takes:   time.Second,
			failure: "not within 1s: a leader",
		},
		{
			name: "the last error is shown",
			wait: func(t TB) {
				began := time.Now()
				UntilNil(t, "a leader", func() error { return fmt.Errorf("none after %v", time.Since(began)) })
			},
			takes:   time.Minute,
			failure: "not within 1m0s: a leader: none after 1m0s",
		},
		{
			name: "a pause of the process outlasts the limit",
			wait: func(t TB) {
				holds := after(time.Second)
				Until(t, "a leader", func() bool {
					result := holds()
					if !result {
						time.Sleep(time.Hour)
					}
					return result
				})
			},
			takes: time.Hour + 10*time.Millisecond,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var r recorder
				began := time.Now()
				c.wait(&r)
				if took := time.Since(began); took != c.takes || r.failure != c.failure {
					t.Errorf("the wait took %v with the failure %q, want %v and %q", took, r.failure, c.takes, c.failure)
				}
			})
		})
	}
}
