// Package race is for tests that do not work under the race detector, or are much slower there.
package race

import (
	"os"
	"testing"
)

// Every returns n if a test should try every nth of its cases. n is 1 without the race detector and
// 5 with it, because the detector makes computing five to ten times as slow. With the detector, the
// test counts as partly skipped. scripts/test runs it again without the detector, with all cases.
// With -short, n is 5 too. "scripts/torture race" sets GRACCHUS_RACE_ALL, and gets all cases with the detector.
func Every(t *testing.T) int {
	t.Helper()
	if testing.Short() {
		return 5
	}
	if !Enabled || os.Getenv("GRACCHUS_RACE_ALL") != "" {
		return 1
	}
	t.Run("all cases", func(t *testing.T) { t.Skip("the race detector makes them slow: one of five is tried") })
	return 5
}

// Skip skips a test under the race detector, for the given reason. scripts/test runs it without the
// detector.
func Skip(t *testing.T, reason string) {
	t.Helper()
	if Enabled {
		t.Skip(reason)
	}
}

// SkipSequential is Skip for a test that computes much and does one thing after the other.
func SkipSequential(t *testing.T) {
	t.Helper()
	Skip(t, "it tests nothing concurrent, and the race detector makes it slow")
}
