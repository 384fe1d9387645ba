package simulator

import (
	"cmp"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/internal/testkit/seeds"
)

// EachSeed runs a simulation once for each seed from 1 on, unless the environment chooses other seeds. The parameter all is the number
// of seeds, and some replaces it under the race detector and with -short. Each seed has its own bubble. A single seed gets a logger
// that prints.
func EachSeed(t *testing.T, some, all uint64, run func(t *testing.T, seed uint64, logger *slog.Logger)) {
	EachSeedWithoutBubble(t, some, all, func(t *testing.T, seed uint64, logger *slog.Logger) {
		synctest.Test(t, func(t *testing.T) { run(t, seed, logger) })
	})
}

// EachSeedWithoutBubble is EachSeed for a function that makes its own bubbles.
func EachSeedWithoutBubble(t *testing.T, some, all uint64, run func(t *testing.T, seed uint64, logger *slog.Logger)) {
	from, n := seeds.Cluster(t, 1, 0)
	logs := cmp.Or(n, all) == 1
	if n == 0 {
		n = all
		if some < all && race.Every(t) > 1 {
			n = some
		}
	}
	for seed := from; seed < from+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			logger := slog.New(slog.DiscardHandler)
			if logs {
				logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
			}
			run(t, seed, logger)
			if t.Failed() {
				t.Log("to repeat:", seeds.RepeatCluster(t.Name(), seed))
			}
		})
	}
}

// SkipLong skips a long simulation with -short, and under the race detector (see race.Every).
func SkipLong(t *testing.T) {
	t.Helper()
	if race.Every(t) > 1 {
		t.Skip("it is a long simulation")
	}
}
