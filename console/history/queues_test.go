package history

import (
	"context"
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

func TestQueues(t *testing.T) {
	f := newFake()
	var totals map[string]*sharestatus.Partition
	f.source.Queues = func(context.Context) map[string]*sharestatus.Partition { return totals }
	for _, sums := range []*sharestatus.Partition{
		{Ready: 5, Accepted: 1000},
		{Ready: 3, Unacknowledged: 2, Waiting: 1, Accepted: 1100, Redelivered: 20, DeadLetters: 10, Discarded: 20},
		nil, // a leader is silent
		{Accepted: 5000},
		{Accepted: 10}, // a new leader
		{Accepted: 30},
	} {
		totals = map[string]*sharestatus.Partition{"q": sums}
		f.sample(1)
	}
	s, _ := f.Queue("q", Minutes)
	const want = "[[5 3 NaN 0 0 0] [0 2 NaN 0 0 0] [0 1 NaN 0 0 0] [NaN 10 NaN NaN NaN 2] [NaN 2 NaN NaN 0 0] [NaN 3 NaN NaN 0 0]]"
	if got := fmt.Sprint(s.Values); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	totals = nil
	f.sample(1)
	if _, known := f.Queue("q", Minutes); known {
		t.Error("a deleted queue is remembered")
	}
}
