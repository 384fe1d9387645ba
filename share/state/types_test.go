package state

import (
	"math"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

func TestLagLeavesOutGaps(t *testing.T) {
	small := record.Gaps{{From: 40, To: 10_040}}
	huge := record.Gaps{{From: 40, To: 5_000_000_040}}
	for name, c := range map[string]struct {
		summary   Summary
		gaps      record.Gaps
		end, want int64
	}{
		"no gap":                    {Summary{StartOffset: 5, CompleteCount: 34}, nil, 40, 1},
		"the count is unknown":      {Summary{StartOffset: 5, CompleteCount: -1}, small, 10_040, 35},
		"before the gap":            {Summary{StartOffset: 5, CompleteCount: 34}, small, 10_042, 3},
		"past the gap":              {Summary{StartOffset: 5, CompleteCount: 10_034}, small, 10_042, 3},
		"past it but for its end":   {Summary{StartOffset: 5, CompleteCount: 9_999}, small, 10_042, 37},
		"the start is past the gap": {Summary{StartOffset: 10_040, CompleteCount: 1}, small, 10_043, 2},
		"before a huge gap":         {Summary{StartOffset: 5, CompleteCount: 34}, huge, 5_000_000_040, 1},
		"the count has overflowed":  {Summary{StartOffset: 5, CompleteCount: math.MaxInt32}, huge, 5_000_000_040, 35},
	} {
		if got := c.summary.Lag(c.end, c.gaps); got != c.want {
			t.Errorf("%s: the lag is %d, want %d", name, got, c.want)
		}
	}
}
