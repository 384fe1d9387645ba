package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/report"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/large"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/manybrokers"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/mirrors"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

type command struct {
	runner.Plan
	name    string // run, readme, list, tables, report, help
	partial bool   // --only selects the cells, and the other cells keep their stored results
}

// families are name prefixes. Each stands for all scenarios whose names begin with it.
var families = []string{"group", "relay", "mirror", "cluster"}

// parse reads a command line. The results of a full run are saved, because a full run is made
// for the docs.
func parse(args []string) (command, error) {
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	c := command{name: "run", Plan: runner.Plan{Scale: runner.Scales()["quick"]}}
	flags.BoolVar(&c.Save, "save", false, "")
	flags.BoolVar(&c.WithoutKafka, "without-kafka", false, "")
	flags.StringVar(&c.Against, "against", "", "")
	only := flags.String("only", "", "")
	rounds := flags.Uint("rounds", 0, "")
	brokers := flags.Uint("brokers", 0, "")
	var words []string
	for len(args) > 0 { // flags may stand anywhere
		if err := flags.Parse(args); errors.Is(err, flag.ErrHelp) {
			return command{name: "help"}, nil
		} else if err != nil {
			return command{}, err
		}
		if args = flags.Args(); len(args) > 0 {
			words, args = append(words, args[0]), args[1:]
		}
	}
	if len(words) > 0 {
		switch words[0] {
		case "readme":
			if len(words) > 1 || flags.NFlag() > 0 {
				return command{}, errors.New("readme takes no scenarios and no options")
			}
			c.name, c.Scale = "readme", runner.Scales()["full"]
			words, c.Scale.Only = report.ReadmeCases()
			var err error
			c.Scenarios, err = choose(words)
			return c, err
		case "list", "report", "help":
			if len(words) > 1 {
				return command{}, fmt.Errorf("%s takes no %q", words[0], words[1])
			}
			c.name = words[0]
			return c, nil
		case "tables":
			c.name, words = words[0], words[1:]
		case "quick", "full":
			c.Scale, c.Save = runner.Scales()[words[0]], c.Save || words[0] == "full"
			words = words[1:]
		}
	}
	var err error
	if c.Scenarios, err = choose(words); err != nil {
		return command{}, err
	}
	c.partial = *only != ""
	if *rounds > 0 {
		if !c.hasOnly(outages.Name) && !c.hasOnly(manybrokers.Name, manybrokers.SimulatedName) {
			return command{}, errors.New("--rounds is only for the scenarios outages and brokers")
		}
		c.Scale.Rounds = int(*rounds)
		c.Scale.LongRounds = int(*rounds)
	}
	if *brokers > 0 {
		if !c.hasOnly(manybrokers.Name, manybrokers.SimulatedName) {
			return command{}, errors.New("--brokers is only for the scenarios brokers and brokers-simulated")
		}
		if *brokers < manybrokers.Racks {
			return command{}, fmt.Errorf("--brokers must be at least %d", manybrokers.Racks)
		}
		c.Scale.ManyBrokers = int(*brokers)
		c.Scale.Simulated = []int{int(*brokers)}
	}
	// In outages, each broker has its own cells. So a run without Kafka does not replace Kafka's results.
	lacksPeer := c.Against != "" || c.WithoutKafka && !c.hasOnly(outages.Name)
	if c.Save && lacksPeer && !c.hasOnly(large.Name) { // its table has a column for the other build
		return command{}, errors.New("only runs with Kafka can be saved into docs: leave out --without-kafka and --against")
	}
	if c.Scale.Only, err = regexp.Compile(*only); err != nil {
		return command{}, fmt.Errorf("--only %q: %w", *only, err)
	}
	return c, nil
}

func (c command) hasOnly(allowed ...string) bool {
	return !slices.ContainsFunc(c.Scenarios, func(s runner.Scenario) bool { return !slices.Contains(allowed, s.Name) })
}

// choose returns the scenarios with the given names, or all scenarios if there are none.
func choose(words []string) ([]runner.Scenario, error) {
	all := scenarios()
	if len(words) == 0 {
		return all, nil
	}
	var chosen []runner.Scenario
	for _, word := range words {
		before := len(chosen)
		for _, s := range all {
			if s.Name == word || slices.Contains(families, word) && strings.HasPrefix(s.Name, word+"-") {
				chosen = append(chosen, s)
			}
		}
		if len(chosen) == before {
			return nil, fmt.Errorf("there is no scenario %q; there are %s", word, strings.Join(runner.Names(all), ", "))
		}
	}
	return chosen, nil
}

const usage = `bench [quick|full] [--save] [--without-kafka] [--against BINARY] [--only PATTERN] [--rounds N] [--brokers N] [SCENARIO|group|relay|mirror|cluster...]
bench readme
bench list
bench tables [SCENARIO|group|relay|mirror|cluster...]
bench report
`

func run(args []string, out *os.File) error {
	c, err := parse(args)
	if err != nil {
		return err
	}
	root := harness.Repository()
	switch c.name {
	case "help":
		fmt.Fprint(out, usage)
		return nil
	case "list":
		list(out)
		return nil
	case "tables", "report":
		r, err := results.Read(results.File(root))
		if err != nil {
			return err
		}
		if c.name == "tables" {
			_, err := fmt.Fprint(out, report.Summary(r, c.Scenarios), "\n", report.RunsOf(r, c.Scenarios))
			return err
		}
		return report.Write(root, r, scenarios())
	}
	fetchTools(root, c)
	if slices.Contains(runner.Names(c.Scenarios), mirrors.CopyName) {
		if err := network.EnterOwnNamespace(); err != nil {
			fmt.Fprintf(os.Stderr, "bench: the case %q needs root: %v\n", mirrors.SlowLinkCell, err)
		}
	}
	if err := network.WithoutPacing(); err != nil {
		fmt.Fprintf(os.Stderr, "bench: TCP is paced here (%s) and cannot be had without: %v. Processor times of consuming will vary by half; run this as root\n", network.CongestionControlled(), err)
	}
	return measureAndPrint(c, root, out)
}

// fetchTools downloads what the scenarios need. That is impossible once they are in a network namespace.
func fetchTools(root string, c command) {
	var tools []string
	for _, s := range c.Scenarios {
		tools = append(tools, s.Tools...)
		if !c.WithoutKafka && c.Against == "" {
			tools = append(tools, s.PeerTools...)
		}
	}
	for _, tool := range tools {
		cmd := exec.Command(filepath.Join(root, "scripts", "fetch"), tool)
		cmd.Stderr = os.Stderr
		_ = cmd.Run() // the scenario fails if it misses the tool, and the others can run
	}
}

// measureAndPrint prints only new results. A scenario that fails keeps its stored ones.
func measureAndPrint(c command, root string, out io.Writer) error {
	fresh, keep := &results.Results{}, func() error { return nil }
	if c.Save {
		if _, err := results.Read(results.File(root)); err != nil {
			return err
		}
		keep = func() error {
			stored, err := results.Read(results.File(root)) // again, because another run may have saved meanwhile
			if err != nil {
				return err
			}
			for _, m := range fresh.Scenarios {
				if c.partial {
					stored.KeepCells(m.Scenario)
				}
				stored.Put(m)
			}
			if err := stored.Write(results.File(root)); err != nil {
				return err
			}
			return report.Write(root, stored, scenarios())
		}
	}
	err := runner.Measure(c.Plan, fresh, runner.NewProgress(out, time.Now), keep)
	_, printErr := fmt.Fprintf(out, "\n%s", report.Summary(fresh, c.Scenarios))
	if err == nil && c.name == "readme" {
		err = saveReadmeRun(root, fresh)
	}
	return errors.Join(err, printErr)
}

func saveReadmeRun(root string, run *results.Results) error {
	if err := run.Write(results.ReadmeFile(root)); err != nil {
		return err
	}
	stored, err := results.Read(results.File(root))
	if err != nil {
		return err
	}
	return report.Write(root, stored, scenarios())
}

func list(out io.Writer) {
	var quick, full time.Duration
	fmt.Fprintf(out, "%-16s  %6s  %6s\n", "", "quick", "full")
	for _, s := range scenarios() {
		fmt.Fprintf(out, "%-16s  %6s  %6s  %s\n", s.Name, format.Minutes(s.Quick), format.Minutes(s.Full), s.About)
		quick, full = quick+s.Quick, full+s.Full
	}
	fmt.Fprintf(out, "%-16s  %6s  %6s\n", "in all", format.Minutes(quick), format.Minutes(full))
}
