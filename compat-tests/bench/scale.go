package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// atScale names the scenario that measures large clusters.
const atScale = "scale"

// largeSizes are the sizes to which the aims of that scenario apply.
type largeSizes struct {
	light      lightSize
	replicated int // partitions on three real brokers
	groups     int
	acls       int
	backedUp   int // znodes
	deletions  int // that wait for brokers
	fewer      int // divides the clients, partitions and offsets of the loads beside a producer
	// varied also measures a tenth of these sizes, five times the partitions on light brokers, and ten times the clients.
	varied bool

	limit            time.Duration // for a controller, and for a command
	idle             time.Duration // of brokers with many partitions; a multiple of the period of the console's history
	groupsRest       time.Duration // after the creation of groups, until the timers of their members have fired
	groupsIdle       time.Duration // Go collects garbage at least every two minutes, so a shorter time may miss that cost
	warmUp           time.Duration // replaces that of the scale
	zooKeeperOptions []string
}

// fastZooKeeper has the options of a ZooKeeper with millions of znodes.
var fastZooKeeper = []string{"-Xmx4g", "-Xmn512m", "-XX:TieredStopAtLevel=4"}

// andTenth returns a size, after a tenth of it if the sizes are varied.
func (s largeSizes) andTenth(size int) []int {
	if s.varied {
		return []int{size / 10, size}
	}
	return []int{size}
}

func counted(n int) string { return thousands(strconv.Itoa(n)) }

func scaleCell(name, subject string) string { return name + ": " + brokerNames[subject] }

// scaleRun is one run of the scenario. It stores a cell for each case and subject, so a later run can replace any of them.
type scaleRun struct {
	*bench
	sizes largeSizes
	run   Run
}

func scaleScenario(b *bench) error {
	b.inMemory = true
	defer func(limit time.Duration) { b.scale.warmUp = limit }(b.scale.warmUp)
	b.scale.warmUp = b.scale.large.warmUp
	r := &scaleRun{bench: b, sizes: b.scale.large, run: thisRun(b.scale, time.Now())}
	parts := []func(*scaleRun){measureControllers, measureDeletions, measureReplicas, measureProducers, measureIdleClients, measureTools}
	for i, part := range parts {
		b.progress.part, b.progress.parts = i, len(parts)
		part(r)
	}
	if len(b.cells) == 0 {
		return fmt.Errorf("--only matches no case; one is %q", scaleCell(lightCase(newController, r.sizes.light, likeKafka), ours))
	}
	var failed error
	for _, c := range b.cells {
		if _, isOurs := c.Rounds[0][ours]; isOurs && c.Failed != "" {
			failed = errors.Join(failed, fmt.Errorf("%s: %s", c.Name, c.Failed))
		}
	}
	return failed
}

// wanted reports whether --only selects any of a subject's cases.
func (r *scaleRun) wanted(subject string, cases ...string) bool {
	return slices.ContainsFunc(cases, func(name string) bool { return r.wants(scaleCell(name, subject)) })
}

// share runs cases that have the same processes, if any is wanted, and then ends these. If do fails, the wanted cases
// that it has not stored fail with its error.
func (r *scaleRun) share(subject string, cases []string, do func() error) {
	if !r.wanted(subject, cases...) {
		return
	}
	r.progress.at(r.progress.part, r.progress.parts, scaleCell(cases[0], subject))
	if err := r.scoped(do); err != nil {
		r.failRest(subject, cases, err)
	}
}

// alone measures a case with its own processes, if it is wanted.
func (r *scaleRun) alone(name, subject string, measure func() (Values, error)) {
	r.share(subject, []string{name}, func() error { return r.measureAnyway(name, subject, measure) })
}

func (r *scaleRun) failRest(subject string, cases []string, err error) {
	for _, name := range cases {
		if !slices.ContainsFunc(r.cells, func(c Cell) bool { return c.Name == scaleCell(name, subject) }) {
			r.store(name, subject, nil, err)
		}
	}
}

func (r *scaleRun) measureCase(name, subject string, measure func() (Values, error)) {
	if r.wanted(subject, name) {
		_ = r.measureAnyway(name, subject, measure) // the cell has the error
	}
}

// measureAnyway measures a case that later ones build on. It is stored only if it is wanted.
func (r *scaleRun) measureAnyway(name, subject string, measure func() (Values, error)) error {
	r.progress.say(scaleCell(name, subject))
	var values Values
	err := r.attempt(func() (err error) {
		values, err = measure()
		return err
	})
	r.store(name, subject, values, err)
	return err
}

// store adds and prints the cell of a wanted case.
func (r *scaleRun) store(name, subject string, values Values, err error) {
	if !r.wanted(subject, name) {
		return
	}
	c := Cell{Name: scaleCell(name, subject), Kind: newProcess, Rounds: []Round{{subject: values}}, Run: &r.run}
	if subject == earlier {
		other := r.run
		other.Gracchus = "(" + brokerNames[earlier] + ")"
		c.Run = &other
	}
	if isJVM(subject) && len(r.warmUps) > 0 {
		c.Kind, c.WarmUps = rareEvent, r.warmUps
	}
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		c.Rounds[0][subject], c.Failed = Values{}, clip(reason, 300)
	}
	r.cells = append(r.cells, c)
	r.saveSoFar()
	r.progress.print(time.Now().Format(time.TimeOnly) + " " + scaleLine(c))
}

// scaleLine shows all figures of a cell.
func scaleLine(c Cell) string {
	if c.Failed != "" {
		return c.Name + " failed: " + c.Failed
	}
	line := c.Name
	for subject, values := range c.Rounds[0] {
		if !c.counts(subject, values) {
			return line + "; " + notWarm
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			line += fmt.Sprintf("; %s %s", number(values[name]), name)
		}
	}
	return line
}
