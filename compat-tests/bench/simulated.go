package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// simulatedBrokers names the scenario that takes the times of fail-over from the simulation in package broker.
const simulatedBrokers = "brokers-simulated"

const simulatedSeconds = "simulated s until others lead"

// simulationLimit is the real time that the simulation of one cluster may take.
const simulationLimit = time.Hour

var simulatedFigure = regexp.MustCompile(`figure: (.+): ([\d.]+) s`)

// simulatedScenario measures the source in the repository. So it has no figures for the binary of --against.
func simulatedScenario(b *bench) error {
	run := thisRun(b.scale, time.Now())
	for i, size := range b.scale.simulated {
		b.progress.at(i, len(b.scale.simulated), fmt.Sprintf("simulating %d brokers", size))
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
			b.add(Cell{Name: figure[1], Rounds: []Round{{ours: {simulatedSeconds: seconds}}}, Run: &run})
		}
	}
	return nil
}
