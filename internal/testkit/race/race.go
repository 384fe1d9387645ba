// Package race is for tests that do not work under the race detector, or are much slower there.
package race

import (
	"os"
	"testing"
)

// Every returns n if a test should try only every nth of its cases. n is 5 with -short, and under the race detector, which makes
// computing five to ten times as slow. Otherwise it is 1.
//
// scripts/test runs all cases without the detector. If GRACCHUS_RACE_ALL is set, as by "scripts/torture race", the test gets all
// cases even under the detector.
func Every(t *testing.T) int {
	t.Helper()
	if testing.Short() {
		return 5
	}
	if !Enabled || os.Getenv("GRACCHUS_RACE_ALL") != "" {
		return 1
	}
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
