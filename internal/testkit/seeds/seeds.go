// Package seeds lets the environment choose the seeds of random tests.
package seeds

import (
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// PowerLoss returns the first seed and the number of seeds for a test of power losses. They are
// from and n, unless GRACCHUS_POWERLOSS_FROM and GRACCHUS_POWERLOSS_SEEDS set others. Under the
// race detector or with -short, n is reduced to a twentieth, but not to fewer than 5 seeds.
func PowerLoss(t *testing.T, from, n uint64) (uint64, uint64) {
	t.Helper()
	// race.Every is above 1 if a test should try only some of its cases.
	if os.Getenv("GRACCHUS_POWERLOSS_SEEDS") == "" && race.Every(t) > 1 {
		n = max(n/20, min(n, 5))
	}
	return number(t, "GRACCHUS_POWERLOSS_FROM", from), number(t, "GRACCHUS_POWERLOSS_SEEDS", n)
}

// Cluster returns the first seed and the number of seeds for a test of clusters. They are from and
// n, unless GRACCHUS_CLUSTER_FROM and GRACCHUS_CLUSTER_SEEDS set others.
func Cluster(t *testing.T, from, n uint64) (uint64, uint64) {
	t.Helper()
	return number(t, "GRACCHUS_CLUSTER_FROM", from), number(t, "GRACCHUS_CLUSTER_SEEDS", n)
}

// RepeatCluster returns the command that runs a test of this binary with one seed, from the root of the module.
// Without GRACCHUS_RACE_ALL, a long simulation would skip itself under the race detector, and the command would pass.
func RepeatCluster(test string, seed uint64) string {
	folder := "./..."
	if info, ok := debug.ReadBuildInfo(); ok {
		folder = "." + strings.TrimPrefix(strings.TrimSuffix(info.Path, ".test"), info.Main.Path)
	}
	name, _, _ := strings.Cut(test, "/")
	return fmt.Sprintf("GRACCHUS_RACE_ALL=1 GRACCHUS_CLUSTER_FROM=%d GRACCHUS_CLUSTER_SEEDS=1 go test -race -run '^%s$' %s", seed, name, folder)
}

// Walk returns the first seed and the number of seeds for a test that takes random steps. They are from and n,
// unless GRACCHUS_WALK_FROM and GRACCHUS_WALK_SEEDS set others.
func Walk(t *testing.T, from, n uint64) (uint64, uint64) {
	t.Helper()
	return number(t, "GRACCHUS_WALK_FROM", from), number(t, "GRACCHUS_WALK_SEEDS", n)
}

func number(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s=%q is not a number; set it to a number such as 300: %v", name, text, err)
	}
	return n
}
