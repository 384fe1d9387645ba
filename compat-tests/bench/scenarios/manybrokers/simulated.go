package manybrokers

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// SimulatedName names the scenario that takes the times of fail-over from the simulation in package broker.
const SimulatedName = "brokers-simulated"

const simulatedSeconds = "simulated s until others lead"

// simulationLimit is the real time that the simulation of one cluster may take.
const simulationLimit = time.Hour

var simulatedFigure = regexp.MustCompile(`figure: (.+): ([\d.]+) s`)

// SimulatedScenario measures the source in the repository. So it has no figures for the binary of --against.
func SimulatedScenario(b *runner.Bench) error {
	run := runner.ThisRun(b.Scale, time.Now())
	for i, size := range b.Scale.Simulated {
		b.Progress.At(i, len(b.Scale.Simulated), fmt.Sprintf("simulating %d brokers", size))
		cmd := exec.Command("go", "test", "./broker", "-run", "^TestFailoverAmongMany$", "-count", "1", "-v", "-timeout", "0")
		cmd.Dir = harness.Repository()
		cmd.Env = append(os.Environ(), fmt.Sprint("GRACCHUS_SIMULATED_BROKERS=", size))
		p := harness.StartProcess(b, "the simulation", cmd)
		err := p.Wait("of real time", simulationLimit)
		if err != nil {
			return fmt.Errorf("simulate %d brokers: %w\n%s", size, err, p.Tail(40))
		}
		figures := simulatedFigure.FindAllStringSubmatch(p.Output(), -1)
		if figures == nil {
			return fmt.Errorf("the simulation of %d brokers has no figures:\n%s", size, p.Tail(40))
		}
		for _, figure := range figures {
			seconds, err := strconv.ParseFloat(figure[2], 64)
			if err != nil {
				return err
			}
			b.Add(results.Cell{Name: figure[1], Rounds: []results.Round{{results.Ours: {simulatedSeconds: seconds}}}, Run: &run})
		}
	}
	return nil
}
