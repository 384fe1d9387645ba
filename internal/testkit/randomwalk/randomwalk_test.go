package randomwalk

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func setSeeds(t *testing.T, from, n string) {
	t.Setenv("GRACCHUS_WALK_FROM", from)
	t.Setenv("GRACCHUS_WALK_SEEDS", n)
}

func TestSeeds(t *testing.T) {
	var seeds, draws []uint64
	walk := func(_ *testing.T, w *Walk) {
		seeds = append(seeds, w.Seed)
		draws = append(draws, w.Rand.Uint64())
	}
	setSeeds(t, "", "")
	if !Run(t, 3, walk) {
		t.Error("the usual walks are not complete")
	}
	setSeeds(t, "2", "1")
	if Run(t, 3, walk) {
		t.Error("one of three walks is complete")
	}
	if !slices.Equal(seeds, []uint64{0, 1, 2, 2}) || draws[2] != draws[3] || draws[1] == draws[2] {
		t.Errorf("the seeds %v drew %v", seeds, draws)
	}
}

func TestWeights(t *testing.T) {
	setSeeds(t, "", "")
	Run(t, 1, func(t *testing.T, w *Walk) {
		var taken [4]int
		w.Repeat(10_000, func() {
			w.Take(
				Step(1, "rare", func() { taken[0]++ }),
				Step(2, "impossible", func() { taken[1]++ }).If(false),
				Step(1, "next", func() { taken[2]++ }).If(true),
				Step(6, "common", func() { taken[3]++ }),
			)
		})
		for i, want := range []int{1000, 0, 3000, 6000} {
			if taken[i] < want*9/10 || taken[i] > want*11/10 {
				t.Errorf("step %d was taken %d times, want about %d", i, taken[i], want)
			}
		}
	})
}

// A child process runs the walks that fail.
func TestFailure(t *testing.T) {
	if how := os.Getenv("WALK_FAILS_BY"); how != "" {
		Run(t, 5, func(t *testing.T, w *Walk) {
			fail := map[string]func(...any){"error": t.Error, "fatal": t.Fatal, "panic": func(...any) { panic("broken") }}[how]
			w.Repeat(300, func() {
				w.Take(Step(1, "count", func() { w.Note("at %d", w.steps) }))
				if w.Seed >= 2 && w.steps == 200 {
					fail("broken")
				}
			})
		})
		return
	}
	setSeeds(t, "", "")
	for _, how := range []string{"error", "fatal", "panic"} {
		child := exec.Command(os.Args[0], "-test.run=^TestFailure$")
		child.Env = append(os.Environ(), "WALK_FAILS_BY="+how)
		out, err := child.CombinedOutput()
		if err == nil {
			t.Errorf("%s: the test has passed", how)
		}
		for text, want := range map[string]bool{
			"step 151: count": true, "at 200": true, "GRACCHUS_WALK_FROM=2 GRACCHUS_WALK_SEEDS=1 go test -run '^TestFailure$'": true,
			"step 150:": false, "step 201:": false, "seed 1": false, "seed 3": false,
		} {
			if strings.Contains(string(out), text) != want {
				t.Errorf("%s: %q in the output: %t, want %t:\n%s", how, text, !want, want, out)
			}
		}
	}
}
