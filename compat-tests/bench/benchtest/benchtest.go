// Package benchtest has the helpers that the tests of the benchmark's packages share.
package benchtest

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Main is the TestMain of a package whose tests start the floor.
func Main(m *testing.M) {
	process.ServeIfAsked(map[string]func([]string) error{floor.Command: floor.Main})
	os.Exit(m.Run())
}

func ThreeRounds() results.Cell {
	return results.Cell{Name: "x", Rounds: []results.Round{
		{results.Ours: {results.CPUPerGB: 3}, results.Kafka: {results.CPUPerGB: 10}, results.Floor: {results.CPUPerGB: 1}},
		{results.Ours: {results.CPUPerGB: 4}, results.Kafka: {results.CPUPerGB: 8}, results.Floor: {results.CPUPerGB: 2}},
		{results.Ours: {results.CPUPerGB: 5}, results.Kafka: {results.CPUPerGB: 2}, results.Floor: {results.CPUPerGB: 2}},
	}}
}

func NeedNamespaces(t *testing.T) {
	t.Helper()
	cmd := exec.Command(harness.Fetch(t, "ip"), "link", "add", "type", "veth")
	cmd.SysProcAttr = network.NewNamespace()
	if err := cmd.Run(); err != nil {
		t.Skip("this needs root or user namespaces, and veth devices")
	}
}

func WarmKafka() results.WarmUp {
	return results.WarmUp{Subject: results.Kafka, Value: results.CPUPerGB, Costs: []float64{13, 4.5, 4, 4.1},
		Compilers: [][]float64{{50, 40}, {9, 9}, {4, 1}, {1, 2.9}}}
}

// WarmCell returns one round with a warm Kafka and the floor.
func WarmCell(name, value string, us, peer, floor float64) results.Cell {
	return results.Cell{Name: name, WarmUps: []results.WarmUp{WarmKafka()}, Rounds: []results.Round{{results.Ours: {value: us},
		results.Kafka: {value: peer, results.Compilers: 1}, results.Floor: {value: floor}}}}
}

// WantLines fails unless a text has each line, whatever the width of its columns. The cold Kafka must not appear.
func WantLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	narrow := regexp.MustCompile(" +").ReplaceAllString(text, " ")
	for _, want := range lines {
		if !strings.Contains(narrow, want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
	if strings.Contains(text, "7777") {
		t.Errorf("the figure of a cold JVM is in\n%s", text)
	}
}

// StoredResults reads the repository's results. file is results.File or results.ReadmeFile.
func StoredResults(t *testing.T, file func(root string) string) *results.Results {
	t.Helper()
	r, err := results.Read(file(harness.Repository()))
	if err != nil {
		t.Fatal(err)
	}
	return r
}
