package quota

import (
	"testing"
	"time"
)

func TestReplication(t *testing.T) {
	r := NewReplication(Window{Samples: 11, Size: time.Second})
	now := time.Unix(1000, 0)
	r.Record(1<<30, now)
	if r.Limited() || r.Exceeded(now) {
		t.Fatal("there is a limit at first")
	}
	r.SetLimit(1000)
	// Everything within the first second counts as one second.
	r.Record(1000, now)
	if r.Exceeded(now.Add(time.Millisecond)) {
		t.Error("1000 bytes exceed a limit of 1000 a second")
	}
	r.Record(2000, now.Add(2*time.Millisecond))
	for _, c := range []struct {
		after    time.Duration
		exceeded bool
	}{{0, true}, {2 * time.Second, true}, {2999 * time.Millisecond, true}, {3 * time.Second, false}, {20 * time.Second, false}} {
		if got := r.Exceeded(now.Add(c.after)); got != c.exceeded {
			t.Errorf("3000 bytes exceed the limit after %v: %v, want %v", c.after, got, c.exceeded)
		}
	}
	// Over a long time, the rate is the limit.
	sent, now := 0, now.Add(time.Minute)
	for at := time.Duration(0); at < time.Minute; at += 10 * time.Millisecond {
		if n, wait := r.Next(now.Add(at), 64, 8000); wait == 0 {
			r.Record(int(n), now.Add(at))
			sent += int(n)
		}
	}
	if sent < 57_000 || sent > 66_000 {
		t.Errorf("%d bytes in a minute, want about 60000", sent)
	}
	r.SetLimit(0)
	r.Record(1, now.Add(time.Minute))
	if !r.Exceeded(now.Add(time.Minute)) {
		t.Error("0 allows something")
	}
}
