package runner

import (
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

func TestParseStolen(t *testing.T) {
	const stat = "cpu  10 20 30 40 50 60 70 80 90 0\ncpu0 1 2 3 4 5 6 7 8 9 0\n"
	for text, want := range map[string]time.Duration{stat: 800 * time.Millisecond, "cpu  1 2 3\n": 0, "": 0} {
		if got := parseStolen([]byte(text)); got != want {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

// A turn is measured again only while the host disturbs it, and the calmest attempt counts.
func TestCalmly(t *testing.T) { synctest.Test(t, testCalmly) }

func testCalmly(t *testing.T) {
	const hour = time.Hour // far more than a turn of this test takes
	for name, c := range map[string]struct {
		taken    []time.Duration // by the host, in each attempt
		attempts int
		want     float64
	}{
		"calm":             {[]time.Duration{0}, 1, 1},
		"calm at last":     {[]time.Duration{hour, 0}, 2, 2},
		"always disturbed": {[]time.Duration{3 * hour, hour, 2 * hour}, 3, 2},
	} {
		n, total := 0, time.Duration(0)
		values, share, err := calmly(func() (results.Values, error) {
			total += c.taken[n]
			n++
			time.Sleep(time.Millisecond)
			return results.Values{results.CPUPerGB: float64(n)}, nil
		}, func() time.Duration { return total }, attempts)
		if err != nil || n != c.attempts || values[results.CPUPerGB] != c.want || (share > calm) != (c.attempts == attempts) {
			t.Errorf("%s: %d attempts, result of attempt %v, share %v, error %v; want %d attempts and the result of %v", name, n,
				values[results.CPUPerGB], share, err, c.attempts, c.want)
		}
	}
	broken := errors.New("broken")
	if _, _, err := calmly(func() (results.Values, error) { return nil, broken }, stolenTime, attempts); !errors.Is(err, broken) {
		t.Errorf("error %v, want that of the turn", err)
	}
}

func TestStolenTimeIsKnownOnLinux(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells")
	}
	if before, after := stolenTime(), stolenTime(); before < 0 || after < before {
		t.Errorf("stolen time %v, then %v", before, after)
	}
}
