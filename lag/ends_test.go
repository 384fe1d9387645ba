package lag

import (
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// delay returns the delay of one lag whose end has just been reported.
func (h endHistories) delay(now time.Time, l Lag) time.Duration {
	partitions := []committedPartition{{TopicPartition: l.TopicPartition, oldest: l.Committed}}
	return h.update(partitions, map[protocol.TopicPartition]answer[int64]{l.TopicPartition: {value: l.End, at: now}})[0].delay(now, l)
}

// A partition gets 10 records a second. A group is behind, and the scrapes are 15 seconds apart.
func TestDelay(t *testing.T) {
	const rate, scrape = 10, 15
	for name, c := range map[string]struct {
		behind int64 // seconds of records
		off    time.Duration
	}{
		"at the end":           {0, 0},
		"within one scrape":    {4, 0},
		"some scrapes":         {100, 0},
		"hours":                {2 * 3600, 10 * time.Minute}, // only a part of the ends is remembered
		"longer than observed": {4 * 3600, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			h, begun := endHistories{}, time.Unix(1e9, 0)
			var got time.Duration
			for s := int64(0); s <= 3*3600; s += scrape {
				one := Lag{TopicPartition: protocol.TopicPartition{Topic: "t"}, Committed: max((4*3600+s-c.behind)*rate, 0)}
				one.setEnd((4*3600+s)*rate, nil)
				got = h.delay(begun.Add(time.Duration(s)*time.Second), one)
			}
			want := min(time.Duration(c.behind)*time.Second, 3*time.Hour)
			if off := (got - want).Abs(); off > c.off+100*time.Millisecond {
				t.Errorf("the delay is %v, want %v", got, want)
			}
			if n := len(h[protocol.TopicPartition{Topic: "t"}]); n > maxEnds {
				t.Errorf("%d ends are remembered", n)
			}
		})
	}
}

// Time without records does not make the next ones older.
func TestDelayAfterPause(t *testing.T) {
	h, begun, tp := endHistories{}, time.Unix(1e9, 0), protocol.TopicPartition{Topic: "t"}
	for _, c := range []struct {
		at             time.Duration
		committed, end int64
		want           time.Duration
	}{
		{0, 5, 5, 0},
		{time.Hour, 5, 5, 0},
		{time.Hour + 10*time.Second, 5, 7, 5 * time.Second},
		{time.Hour + 20*time.Second, 5, 7, 15 * time.Second},
		{time.Hour + 30*time.Second, 6, 7, 20 * time.Second},
		{time.Hour + 40*time.Second, 1, 3, 0}, // the topic was created again
		{time.Hour + 50*time.Second, 1, 3, 10 * time.Second},
	} {
		one := Lag{TopicPartition: tp, Committed: c.committed}
		one.setEnd(c.end, nil)
		if got := h.delay(begun.Add(c.at), one); got != c.want {
			t.Errorf("after %v the delay is %v, want %v", c.at, got, c.want)
		}
	}
	h.update(nil, nil)
	if len(h) > 0 {
		t.Error("partitions without groups are remembered")
	}
}
