package runner

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestFailedScenario lets a scenario fail in each possible way.
func TestFailedScenario(t *testing.T) {
	for what, run := range map[string]func(b *Bench) error{
		"returns an error": func(*Bench) error { return errors.New("broken") },
		"Fatalf":           func(b *Bench) error { b.Fatalf("%s", "broken"); return nil },
		"Errorf":           func(b *Bench) error { b.Errorf("broken"); return nil },
	} {
		var out bytes.Buffer
		b := &Bench{dir: t.TempDir(), Progress: NewProgress(&out, time.Now)}
		cleaned := false
		_, err := b.do(Scenario{Run: func(b *Bench) error {
			b.Cleanup(func() { cleaned = true })
			return run(b)
		}})
		if err == nil || !strings.Contains(err.Error()+out.String(), "broken") {
			t.Errorf("%s: error %v, output %q; want broken in one of them", what, err, out.String())
		}
		if !cleaned {
			t.Errorf("%s: the clean-up did not run", what)
		}
		if _, err := b.do(Scenario{Run: func(*Bench) error { return nil }}); err != nil {
			t.Errorf("%s: the next scenario fails too: %v", what, err)
		}
	}
}

func TestRoundsTakeTurns(t *testing.T) {
	var order []string
	turns := []Turn{
		{results.Ours, func() (results.Values, error) {
			order = append(order, "o")
			return results.Values{results.CPUPerGB: 1}, nil
		}},
		{results.Kafka, func() (results.Values, error) {
			order = append(order, "k")
			return results.Values{results.CPUPerGB: 2}, nil
		}},
	}
	b := &Bench{Progress: NewProgress(&bytes.Buffer{}, time.Now), stolen: func() time.Duration { return 0 }}
	rounds, err := b.Rounds("", 3, turns)
	if err != nil || len(rounds) != 3 || rounds[2][results.Kafka][results.CPUPerGB] != 2 {
		t.Fatalf("rounds %v, error %v; want 3", rounds, err)
	}
	if got := strings.Join(order, ""); got != "okkook" {
		t.Errorf("the turns were %s, want okkook", got)
	}
}

var _ harness.TB = (*Bench)(nil)
