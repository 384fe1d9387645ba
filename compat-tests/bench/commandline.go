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

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

type command struct {
	name         string // run, readme, list, tables, report, help
	scale        scale
	scenarios    []scenario
	save         bool // write results and report to docs
	partial      bool // --only selects the cells, and the other cells keep their stored results
	withoutKafka bool
	against      string // the binary of another build, which is measured instead of Kafka
}

// families are name prefixes. Each stands for all scenarios whose names begin with it.
var families = []string{"group", "relay", "mirror", "cluster"}

// parse reads a command line. The results of a full run are saved, because a full run is made
// for the docs.
func parse(args []string) (command, error) {
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	c := command{name: "run", scale: scales()["quick"]}
	flags.BoolVar(&c.save, "save", false, "")
	flags.BoolVar(&c.withoutKafka, "without-kafka", false, "")
	flags.StringVar(&c.against, "against", "", "")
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
			return readmeCommand()
		case "list", "report", "help":
			if len(words) > 1 {
				return command{}, fmt.Errorf("%s takes no %q", words[0], words[1])
			}
			c.name = words[0]
			return c, nil
		case "tables":
			c.name, words = words[0], words[1:]
		case "quick", "full":
			c.scale, c.save = scales()[words[0]], c.save || words[0] == "full"
			words = words[1:]
		}
	}
	var err error
	if c.scenarios, err = choose(words); err != nil {
		return command{}, err
	}
	c.partial = *only != ""
	if *rounds > 0 {
		if !c.hasOnly(outages) && !c.hasOnly(manyBrokers, simulatedBrokers) {
			return command{}, errors.New("--rounds is only for the scenarios outages and brokers")
		}
		c.scale.rounds = int(*rounds)
		c.scale.long = int(*rounds)
	}
	if *brokers > 0 {
		if !c.hasOnly(manyBrokers, simulatedBrokers) {
			return command{}, errors.New("--brokers is only for the scenarios brokers and brokers-simulated")
		}
		if *brokers < racks {
			return command{}, fmt.Errorf("--brokers must be at least %d", racks)
		}
		c.scale.manyBrokers = int(*brokers)
		c.scale.simulated = []int{int(*brokers)}
	}
	// In outages, each broker has its own cells. So a run without Kafka does not replace Kafka's results.
	lacksPeer := c.against != "" || c.withoutKafka && !c.hasOnly(outages)
	if c.save && lacksPeer && !c.hasOnly(atScale) { // its table has a column for the other build
		return command{}, errors.New("only runs with Kafka can be saved into docs: leave out --without-kafka and --against")
	}
	if c.scale.only, err = regexp.Compile(*only); err != nil {
		return command{}, fmt.Errorf("--only %q: %w", *only, err)
	}
	return c, nil
}

func (c command) hasOnly(allowed ...string) bool {
	return !slices.ContainsFunc(c.scenarios, func(s scenario) bool { return !slices.Contains(allowed, s.name) })
}

// choose returns the scenarios with the given names, or all scenarios if there are none.
func choose(words []string) ([]scenario, error) {
	all := scenarios()
	if len(words) == 0 {
		return all, nil
	}
	var chosen []scenario
	for _, word := range words {
		before := len(chosen)
		for _, s := range all {
			if s.name == word || slices.Contains(families, word) && strings.HasPrefix(s.name, word+"-") {
				chosen = append(chosen, s)
			}
		}
		if len(chosen) == before {
			return nil, fmt.Errorf("there is no scenario %q; there are %s", word, strings.Join(names(all), ", "))
		}
	}
	return chosen, nil
}

func names(all []scenario) []string {
	var names []string
	for _, s := range all {
		names = append(names, s.name)
	}
	return names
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
		r, err := readResults(resultsFile(root))
		if err != nil {
			return err
		}
		if c.name == "tables" {
			_, err := fmt.Fprint(out, summary(r, c.scenarios), "\n", runsOf(r, c.scenarios))
			return err
		}
		return writeReport(root, r)
	}
	fetchTools(root, c)
	if slices.Contains(names(c.scenarios), mirrorCopy) {
		if err := enterOwnNetwork(); err != nil {
			fmt.Fprintf(os.Stderr, "bench: the case %q needs root: %v\n", slowLinkCell, err)
		}
	}
	if err := withoutPacing(); err != nil {
		fmt.Fprintf(os.Stderr, "bench: TCP is paced here (%s) and cannot be had without: %v. Processor times of consuming will vary by half; run this as root\n", congestionControlled(), err)
	}
	return measureAndPrint(c, root, out)
}

// fetchTools downloads what the scenarios need. That is impossible once they are in a network namespace.
func fetchTools(root string, c command) {
	var tools []string
	for _, s := range c.scenarios {
		tools = append(tools, s.tools...)
		if !c.withoutKafka && c.against == "" {
			tools = append(tools, s.peerTools...)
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
	fresh, keep := &Results{}, func() error { return nil }
	if c.save {
		if _, err := readResults(resultsFile(root)); err != nil {
			return err
		}
		keep = func() error {
			stored, err := readResults(resultsFile(root)) // again, because another run may have saved meanwhile
			if err != nil {
				return err
			}
			for _, m := range fresh.Scenarios {
				if c.partial {
					stored.keepCells(m.Scenario)
				}
				stored.put(m)
			}
			if err := stored.write(resultsFile(root)); err != nil {
				return err
			}
			return writeReport(root, stored)
		}
	}
	err := measure(c, fresh, newProgress(out, time.Now), keep)
	_, printErr := fmt.Fprintf(out, "\n%s", summary(fresh, c.scenarios))
	if err == nil && c.name == "readme" {
		err = saveReadmeRun(root, fresh)
	}
	return errors.Join(err, printErr)
}

func saveReadmeRun(root string, run *Results) error {
	if err := run.write(readmeResultsFile(root)); err != nil {
		return err
	}
	stored, err := readResults(resultsFile(root))
	if err != nil {
		return err
	}
	return writeReport(root, stored)
}

func list(out io.Writer) {
	var quick, full time.Duration
	fmt.Fprintf(out, "%-16s  %6s  %6s\n", "", "quick", "full")
	for _, s := range scenarios() {
		fmt.Fprintf(out, "%-16s  %6s  %6s  %s\n", s.name, minutes(s.quick), minutes(s.full), s.about)
		quick, full = quick+s.quick, full+s.full
	}
	fmt.Fprintf(out, "%-16s  %6s  %6s\n", "in all", minutes(quick), minutes(full))
}

// measure runs scenarios one after the other. If one fails, measure reports it and runs the
// others. It calls keep after each scenario.
func measure(c command, r *Results, p *progress, keep func() error) error {
	dir, err := os.MkdirTemp("", "gracchus-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer harness.StopShared()
	b := &bench{scale: c.scale, brokers: []string{ours, kafka}, payload: payload{}, dir: dir, progress: p, stolen: stolenTime, jvmTimes: cluster.jvmTimes}
	switch {
	case c.against != "":
		b.brokers, b.against = []string{ours, earlier}, c.against
	case c.withoutKafka:
		b.brokers = b.brokers[:1]
	}
	defer b.endOnSignal()()
	var expected []time.Duration
	var all time.Duration
	for _, s := range c.scenarios {
		expected = append(expected, s.expected(c.scale))
		all += s.expected(c.scale)
	}
	p.plan(expected)
	p.print(fmt.Sprintf("%s: %s; about %s on two quiet cores, or longer if a JVM warms up slowly", c.scale.name, strings.Join(names(c.scenarios), ", "), minutes(all)))
	this := thisRun(c.scale, time.Now())
	var failed []error
	for i, s := range c.scenarios {
		begin := time.Now()
		p.enter(s.name, i == 0)
		save := func(cells []Cell) error {
			r.put(Measured{Scenario: s.name, Run: b.on(this), Seconds: int(time.Since(begin).Seconds()), Cells: cells})
			return keep()
		}
		if c.save {
			b.save = func() error { return save(b.cells) }
		}
		cells, err := b.do(s)
		if err == nil && len(cells) == 0 {
			err = fmt.Errorf("--only matches no case; `scripts/bench tables %s` shows their names", s.name)
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", s.name, err))
			p.print(failed[len(failed)-1].Error())
			// Cells with their own Run are valid without the others.
			if cells = slices.DeleteFunc(b.cells, func(c Cell) bool { return c.Run == nil }); len(cells) == 0 {
				continue
			}
		}
		p.print(fmt.Sprintf("%s took %s", s.name, minutes(time.Since(begin))))
		if err := save(cells); err != nil {
			return err
		}
	}
	return errors.Join(failed...)
}
