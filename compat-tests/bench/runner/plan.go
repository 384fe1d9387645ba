package runner

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/payload"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Scenario is a part of the benchmark. Each one can run alone.
type Scenario struct {
	Name, About string
	Quick, Full time.Duration // expected duration on two idle cores; the warm-ups of JVMs may take much longer
	Run         func(b *Bench) error

	Tools, PeerTools []string // arguments of scripts/fetch
}

func (s Scenario) expected(at Scale) time.Duration {
	if at.Name == "full" {
		return s.Full
	}
	return s.Quick
}

func Names(all []Scenario) []string {
	var names []string
	for _, s := range all {
		names = append(names, s.Name)
	}
	return names
}

// Plan says what a run measures.
type Plan struct {
	Scale        Scale
	Scenarios    []Scenario
	Save         bool // write the results and the pages
	WithoutKafka bool
	Against      string // the binary of another build, which is measured instead of Kafka
}

// Measure runs scenarios one after the other. If one fails, Measure reports it and runs the
// others. It calls keep after each scenario.
func Measure(plan Plan, r *results.Results, p *progress, keep func() error) error {
	dir, err := os.MkdirTemp("", "gracchus-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer harness.StopShared()
	b := &Bench{Scale: plan.Scale, Brokers: []string{results.Ours, results.Kafka}, Payload: payload.Cache{}, dir: dir, Progress: p,
		stolen: stolenTime, jvmTimes: Cluster.jvmTimes}
	switch {
	case plan.Against != "":
		b.Brokers, b.Against = []string{results.Ours, results.Earlier}, plan.Against
	case plan.WithoutKafka:
		b.Brokers = b.Brokers[:1]
	}
	defer b.endOnSignal()()
	var expected []time.Duration
	var all time.Duration
	for _, s := range plan.Scenarios {
		expected = append(expected, s.expected(plan.Scale))
		all += s.expected(plan.Scale)
	}
	p.plan(expected)
	if plan.Scale.Only != nil {
		p.Print("This run measures only some cases. The estimates of time are for all cases, so it may end sooner.")
	}
	p.Print(fmt.Sprintf("%s: %s; about %s on two quiet cores, or longer if a JVM warms up slowly", plan.Scale.Name,
		strings.Join(Names(plan.Scenarios), ", "), format.Minutes(all)))
	this := ThisRun(plan.Scale, time.Now())
	var failed []error
	for i, s := range plan.Scenarios {
		begin := time.Now()
		p.enter(s.Name, i == 0)
		save := func(cells []results.Cell) error {
			r.Put(results.Measured{Scenario: s.Name, Run: b.on(this), Seconds: int(time.Since(begin).Seconds()), Cells: cells})
			return keep()
		}
		if plan.Save {
			b.Save = func() error { return save(b.Cells) }
		}
		cells, err := b.do(s)
		if err == nil && len(cells) == 0 {
			err = fmt.Errorf("--only matches no case; `scripts/bench tables %s` shows their names", s.Name)
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", s.Name, err))
			p.Print(failed[len(failed)-1].Error())
			// Cells with their own Run are valid without the others.
			if cells = slices.DeleteFunc(b.Cells, func(c results.Cell) bool { return c.Run == nil }); len(cells) == 0 {
				continue
			}
		}
		p.Print(fmt.Sprintf("%s took %s", s.Name, format.Minutes(time.Since(begin))))
		if err := save(cells); err != nil {
			return err
		}
	}
	return errors.Join(failed...)
}

// MeasureAlone measures one subject in a process that the benchmark has started. The parent shows the progress.
func MeasureAlone(s Scale, subject, dir string, run func(*Bench) error) error {
	b := &Bench{Scale: s, Brokers: []string{subject}, dir: dir, Progress: &progress{out: os.Stderr, now: time.Now}}
	defer b.endOnSignal()()
	_, err := b.do(Scenario{Run: run})
	return err
}
