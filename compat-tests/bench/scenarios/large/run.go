// Package large has the scenario "scale" and its tables. It measures many partitions, groups and clients. Package light defines
// light brokers.
package large

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// Name names the scenario that measures large clusters.
const Name = "scale"

func scaleCell(name, subject string) string { return name + ": " + results.BrokerNames[subject] }

// scaleRun is one run of the scenario. It stores a cell for each case and subject, so a later run can replace any of them.
type scaleRun struct {
	*runner.Bench
	sizes runner.LargeSizes
	run   results.Run
}

func Scenario(b *runner.Bench) error {
	b.InMemory = true
	defer func(limit time.Duration) { b.Scale.WarmUp = limit }(b.Scale.WarmUp)
	b.Scale.WarmUp = b.Scale.Large.WarmUp
	r := &scaleRun{Bench: b, sizes: b.Scale.Large, run: runner.ThisRun(b.Scale, time.Now())}
	parts := []func(*scaleRun){measureControllers, measureDeletions, measureReplicas, measureProducers, measureIdleClients, measureTools}
	for i, part := range parts {
		b.Progress.Part, b.Progress.Parts = i, len(parts)
		part(r)
	}
	if len(b.Cells) == 0 {
		return fmt.Errorf("--only matches no case; one is %q", scaleCell(lightCase(newController, r.sizes.Light, light.LikeKafka), results.Ours))
	}
	var failed error
	for _, c := range b.Cells {
		if _, isOurs := c.Rounds[0][results.Ours]; isOurs && c.Failed != "" {
			failed = errors.Join(failed, fmt.Errorf("%s: %s", c.Name, c.Failed))
		}
	}
	return failed
}

// wanted reports whether --only selects any of a subject's cases.
func (r *scaleRun) wanted(subject string, cases ...string) bool {
	return slices.ContainsFunc(cases, func(name string) bool { return r.Wants(scaleCell(name, subject)) })
}

// share runs cases that have the same processes, if any is wanted, and then ends these. If do fails, the wanted cases
// that it has not stored fail with its error.
func (r *scaleRun) share(subject string, cases []string, do func() error) {
	if !r.wanted(subject, cases...) {
		return
	}
	r.Progress.At(r.Progress.Part, r.Progress.Parts, scaleCell(cases[0], subject))
	if err := r.Scoped(do); err != nil {
		r.failRest(subject, cases, err)
	}
}

// alone measures a case with its own processes, if it is wanted.
func (r *scaleRun) alone(name, subject string, measure func() (results.Values, error)) {
	r.share(subject, []string{name}, func() error { return r.measureAnyway(name, subject, measure) })
}

func (r *scaleRun) failRest(subject string, cases []string, err error) {
	for _, name := range cases {
		if !slices.ContainsFunc(r.Cells, func(c results.Cell) bool { return c.Name == scaleCell(name, subject) }) {
			r.store(name, subject, nil, err)
		}
	}
}

func (r *scaleRun) measureCase(name, subject string, measure func() (results.Values, error)) {
	if r.wanted(subject, name) {
		_ = r.measureAnyway(name, subject, measure) // the cell has the error
	}
}

// measureAnyway measures a case that later ones build on. It is stored only if it is wanted.
func (r *scaleRun) measureAnyway(name, subject string, measure func() (results.Values, error)) error {
	r.Progress.Say(scaleCell(name, subject))
	var values results.Values
	err := r.Attempt(func() (err error) {
		values, err = measure()
		return err
	})
	r.store(name, subject, values, err)
	return err
}

// store adds and prints the cell of a wanted case.
func (r *scaleRun) store(name, subject string, values results.Values, err error) {
	if !r.wanted(subject, name) {
		return
	}
	c := results.Cell{Name: scaleCell(name, subject), Kind: results.NewProcess, Rounds: []results.Round{{subject: values}}, Run: &r.run}
	if subject == results.Earlier {
		other := r.run
		other.Gracchus = "(" + results.BrokerNames[results.Earlier] + ")"
		c.Run = &other
	}
	if results.IsJVM(subject) && len(r.WarmUps) > 0 {
		c.Kind, c.WarmUps = results.RareEvent, r.WarmUps
	}
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		c.Rounds[0][subject], c.Failed = results.Values{}, format.Clip(reason, 300)
	}
	r.Cells = append(r.Cells, c)
	r.SaveSoFar()
	r.Progress.Print(time.Now().Format(time.TimeOnly) + " " + scaleLine(c))
}

// scaleLine shows all figures of a cell.
func scaleLine(c results.Cell) string {
	if c.Failed != "" {
		return c.Name + " failed: " + c.Failed
	}
	line := c.Name
	for subject, values := range c.Rounds[0] {
		if !c.Counts(subject, values) {
			return line + "; " + results.NotWarm
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			line += fmt.Sprintf("; %s %s", format.Number(values[name]), name)
		}
	}
	return line
}
