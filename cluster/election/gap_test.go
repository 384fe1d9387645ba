package election

import (
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func TestNarrow(t *testing.T) {
	const none = replicastatus.NoLimit
	for _, c := range []struct {
		name      string
		cause     replicastatus.Cause
		committed int64 // the log ends at 1,000
		guesses   int64
		handedOut int64
		traffic   float64
		bound     int64
		want      int64
	}{
		{"a quiet partition", replicastatus.PowerFailure, 1000, 1, 0, 50, none, 101_000},
		{"a busy one", replicastatus.PowerFailure, 1000, 1, 0, 1e6, none, 4_001_000},
		{"a burst that only the checkpoint shows", replicastatus.PowerFailure, 501_000, 1, 0, 50, none, 2_501_000},
		{"a young log of which nothing is left", replicastatus.PowerFailure, 1000, 1, 0, UnknownTraffic, none, 101_000},
		{"three missed epochs", replicastatus.UncleanElection, 1000, 3, 0, 50, none, 301_000},
		{"an absurd estimate", replicastatus.UncleanElection, 1000, 1, 0, 1e30, none, 1_000_001_000},
		{"a lost disk", replicastatus.MissingLog, 1000, 2, 0, UnknownTraffic, none, 2_000_001_000},
		{"a lost disk with a bound", replicastatus.MissingLog, 1000, 2, 0, UnknownTraffic, 1 << 20, 1<<20 + 200_000},
		{"a bound that the log has outgrown", replicastatus.PowerFailure, 101_000, 1, 0, 50, 1 << 17, 501_000},
		{"offsets that a set-back log has used", replicastatus.ShortLog, 1000, 1, 900_000, 50, 1 << 17, 900_000},
	} {
		t.Run(c.name, func(t *testing.T) {
			guess := Gap{
				From: 1000, To: c.committed + c.guesses*offsetsPerMissedEpoch, Committed: c.committed, Cause: c.cause,
				IsGuess: true, guesses: c.guesses, handedOut: c.handedOut,
			}
			if got := guess.Narrow(c.traffic, c.bound).To; got != c.want {
				t.Errorf("the gap ends at %d, want %d", got, c.want)
			}
		})
	}
}
