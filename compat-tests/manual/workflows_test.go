package manual

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestNightlyTortures checks that the nightly workflow runs each test of scripts/torture, and that fuzzing fits into its job.
func TestNightlyTortures(t *testing.T) {
	var workflow struct {
		Jobs map[string]struct {
			Timeout  int `yaml:"timeout-minutes"`
			Strategy struct{ Matrix struct{ Torture []string } }
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, ".github/workflows/torture.yml")), &workflow); err != nil {
		t.Fatal(err)
	}
	job := workflow.Jobs["torture"]
	arguments := map[string]string{}
	var got, want []string
	for _, entry := range job.Strategy.Matrix.Torture {
		name, argument, _ := strings.Cut(entry, " ")
		got, arguments[name] = append(got, name), argument
	}
	for _, match := range regexp.MustCompile(`(?m)^([a-z0-9-]+)\) `).FindAllStringSubmatch(read(t, "scripts/torture"), -1) {
		want = append(want, match[1])
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf(".github/workflows/torture.yml runs\n%v\nbut scripts/torture has\n%v", got, want)
	}

	targets := 0
	for _, name := range files(t) {
		if strings.HasSuffix(name, "_test.go") {
			targets += strings.Count(read(t, name), "\nfunc Fuzz")
		}
	}
	const building = 45 // minutes for all targets
	if minutes, err := strconv.Atoi(arguments["fuzz"]); err != nil || targets*minutes+building > job.Timeout {
		t.Errorf("%d fuzz targets of %q minutes do not fit into the job's %d minutes", targets, arguments["fuzz"], job.Timeout)
	}
}
