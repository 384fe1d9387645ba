package groups

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const StreamsName = "group-streams"

const (
	StreamsForming   = "1,000 members form a group"
	StreamsResting   = "at rest"
	StreamsRolling   = "a rolling restart"
	StreamsEndpoints = "a rolling restart with endpoints"
)

const (
	EndpointTables = "tables of endpoints"
	cpuBeyondIdle  = "cpu ms/min beyond idle"
)

const (
	subtopologies         = 20
	statefulSubtopologies = 5
)

// The JVM warms up with small groups whose times are shorter by the factor warmingHaste.
const (
	warmingGroups = 8
	warmingHaste  = 20
	warmingRolls  = 2 // in a round
)

// streamsProperties are equal for all brokers. With a heartbeat of 5 s, the times of the assignor are Kafka's defaults.
// The long session lets a group wait while another broker is measured.
func streamsProperties(heartbeat time.Duration) []string {
	return []string{
		fmt.Sprint("group.streams.heartbeat.interval.ms=", heartbeat.Milliseconds()),
		fmt.Sprint("group.streams.min.heartbeat.interval.ms=", heartbeat.Milliseconds()),
		fmt.Sprint("group.streams.initial.rebalance.delay.ms=", heartbeat.Milliseconds()*3/5),
		fmt.Sprint("group.streams.assignment.interval.ms=", heartbeat.Milliseconds()/5),
		"group.streams.session.timeout.ms=3600000", "group.streams.max.session.timeout.ms=3600000",
		"group.streams.num.standby.replicas=1",
	}
}

// streamsApp describes an application of Kafka Streams.
type streamsApp struct {
	topology  streamsTopology
	members   int
	heartbeat time.Duration
	endpoints bool
}

// streamsGroup is a running streamsApp.
type streamsGroup struct {
	*assignedGroup
	streams *streamsProtocol
}

func (a streamsApp) group(c runner.Cluster, name string) streamsGroup {
	p := &streamsProtocol{topology: a.topology, endpoints: a.endpoints, threads: make([]streamThread, a.members)}
	return streamsGroup{newAssignedGroup(c.Addr(), name, p, a.heartbeat), p}
}

// start returns a stable group. It lives until the end of the scenario.
func (a streamsApp) start(b *runner.Bench, c runner.Cluster, name string) (streamsGroup, error) {
	g := a.group(c, name)
	b.Cleanup(g.disconnect)
	if err := g.connect(a.members); err != nil {
		return g, err
	}
	_, err := g.settle()
	return g, err
}

// roll stops one process after the other within three intervals. Each one is down for a fifth of an interval.
func (g streamsGroup) roll() (untilStable time.Duration, err error) {
	processes := time.Duration(len(g.members) / threadsPerProcess)
	return g.restart(roll{together: threadsPerProcess, every: 3 * g.interval / processes, down: g.interval / 5})
}

// StreamsScenario measures a large streams group.
func StreamsScenario(b *runner.Bench) error {
	app := streamsApp{topology: newStreamsTopology(b), members: b.Scale.Heartbeating, heartbeat: b.Scale.StreamsHeartbeat}
	b.HeapGiB = runner.SingleHeapGiB
	for _, subject := range b.Modern() {
		b.Progress.Say("starting " + subject)
		c := runner.Cluster{b.Start(subject, streamsProperties(app.heartbeat)...)}
		b.Progress.Say("creating the topics: " + subject)
		err := errors.Join(createAll(c, app.topology.sources), createAll(c, app.topology.changelogs))
		if err != nil {
			return err
		}
		if err := setup.UntilCoordinated(c.Addr(), setup.Numbered("any", 1000), 0); err != nil {
			return err
		}
	}
	s := &streamsRun{Bench: b}
	if err := s.heatKafka(app); err != nil {
		return err
	}
	withEndpoints := app
	withEndpoints.endpoints = true
	cells := []struct {
		name    string
		measure func() error
	}{
		{StreamsForming, func() error { return s.forming(app) }},
		{StreamsResting, func() error { return s.resting(app) }},
		{StreamsRolling, func() error { return s.rolling(StreamsRolling, app) }},
		{StreamsEndpoints, func() error { return s.rolling(StreamsEndpoints, withEndpoints) }},
	}
	for i, cell := range cells {
		if !b.Wants(cell.name) {
			continue
		}
		b.Progress.At(i, len(cells), cell.name)
		if err := cell.measure(); err != nil {
			return err
		}
	}
	return nil
}

func newStreamsTopology(b *runner.Bench) streamsTopology {
	each := b.Scale.Heartbeating * partitionsPerMember / subtopologies
	t := streamsTopology{sources: setup.ManyPartitions{Each: each}, changelogs: setup.ManyPartitions{Each: each}}
	for range subtopologies {
		t.sources.Topics = append(t.sources.Topics, b.Topic())
	}
	for range statefulSubtopologies {
		t.changelogs.Topics = append(t.changelogs.Topics, b.Topic()+"-changelog")
	}
	return t
}

type streamsRun struct {
	*runner.Bench
	warming []streamsGroup // Kafka's small groups
}

// heatKafka starts small groups with and without endpoints, and restarts them many times.
func (s *streamsRun) heatKafka(app streamsApp) error {
	if !s.WithPeers() {
		return nil
	}
	app.members = s.Scale.Joining
	app.heartbeat /= warmingHaste
	app.topology.sources.Topics = app.topology.sources.Topics[:2]
	app.topology.changelogs.Topics = app.topology.changelogs.Topics[:1]
	names := setup.Numbered(s.Group(), warmingGroups)
	s.warming = make([]streamsGroup, warmingGroups)
	err := parallel.Run(warmingGroups, func(i int) (err error) {
		its := app
		its.endpoints = i%2 == 0
		s.warming[i], err = its.start(s.Bench, s.Running[results.Kafka4], names[i])
		return err
	})
	if err != nil {
		return err
	}
	return runner.HeatJVM(s.Bench, results.Kafka4, func(runner.Cluster) error { return s.rollSmallGroups() })
}

func (s *streamsRun) rollSmallGroups() error {
	return parallel.Run(len(s.warming), func(i int) error {
		for range warmingRolls {
			if _, err := s.warming[i].roll(); err != nil {
				return err
			}
		}
		return nil
	})
}

// event adds a cell that is too slow to be its own warm-up. Kafka warms up with the same requests in the small groups.
// The large group makes it compile more. That share is taken off its processor time.
func (s *streamsRun) event(name string, turns []runner.Turn) error {
	if s.WithPeers() {
		err := s.WarmUp(name, CPUMillis, runner.Turn{Subject: results.Kafka4, Measure: func() (results.Values, error) {
			cpu, err := s.Running[results.Kafka4].Spent(s.rollSmallGroups)
			return results.Values{CPUMillis: cpu.Seconds() * 1e3}, err
		}})
		if err != nil {
			return err
		}
	}
	var watched []runner.Turn
	for _, t := range turns {
		watched = append(watched, runner.Turn{Subject: t.Subject, Measure: func() (results.Values, error) { return s.withoutCompilers(t) }})
	}
	return s.Measure(name, results.RareEvent, s.Scale.LongRounds, watched)
}

// withoutCompilers measures a turn, and lowers its CPUMillis by the share of a JVM's compilers.
func (s *streamsRun) withoutCompilers(t runner.Turn) (results.Values, error) {
	values, shares, err := s.WatchCompilers(t)
	if err != nil || len(shares) == 0 {
		return values, err
	}
	values[results.Compilers] = slices.Max(shares)
	values[CPUMillis] *= 1 - values[results.Compilers]/100
	return values, nil
}

// withGroups gives each broker a stable group, and calls measure with turns that use them. The members leave afterwards.
func (s *streamsRun) withGroups(app streamsApp, once func(runner.Cluster, streamsGroup) (results.Values, error), measure func([]runner.Turn) error) error {
	name := s.Group()
	var groups []streamsGroup
	var turns []runner.Turn
	for _, subject := range s.Modern() {
		s.Progress.Say("forming the group: " + subject)
		c := s.Running[subject]
		g, err := app.start(s.Bench, c, name)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		groups = append(groups, g)
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) { return once(c, g) }})
	}
	if err := measure(turns); err != nil {
		return err
	}
	return parallel.Run(len(groups), func(i int) error { return groups[i].shrinkTo(0) })
}

func (s *streamsRun) forming(app streamsApp) error {
	var turns []runner.Turn
	for _, subject := range s.Modern() {
		c := s.Running[subject]
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			return formOnce(c, app.group(c, s.Group()).assignedGroup, app.members)
		}})
	}
	return s.event(StreamsForming, turns)
}

func (s *streamsRun) resting(app streamsApp) error {
	return s.withGroups(app, restOnce, func(turns []runner.Turn) error {
		return s.MeasureLoad(StreamsResting, results.CPUPerMinute, s.Scale.LongRounds, turns)
	})
}

func (s *streamsRun) rolling(name string, app streamsApp) error {
	return s.withGroups(app, rollOnce, func(turns []runner.Turn) error { return s.event(name, turns) })
}

// restOnce measures two heartbeats of each member. Then it measures the broker without heartbeats, because idle partitions cost too.
func restOnce(c runner.Cluster, g streamsGroup) (results.Values, error) {
	d := 2 * g.interval
	cpu, err := c.Spent(func() error { return g.rest(d) })
	if err != nil {
		return nil, err
	}
	if !g.stable() {
		return nil, fmt.Errorf("group %s did not stay stable", g.name)
	}
	idle, err := process.IdleFor(g.interval, c.Pids()...)
	all := process.MSPerMinute(cpu, d)
	return results.Values{results.CPUPerMinute: all, cpuBeyondIdle: max(0, all-idle[results.CPUPerMinute])}, err
}

// rollOnce measures the processor time from the first stop until the group is stable.
func rollOnce(c runner.Cluster, g streamsGroup) (results.Values, error) {
	g.streams.tables.Store(0)
	var took time.Duration
	cpu, err := c.Spent(func() (err error) {
		took, err = g.roll()
		return err
	})
	if err != nil {
		return nil, err
	}
	values := results.Values{UntilStable: took.Seconds() * 1e3, CPUMillis: cpu.Seconds() * 1e3}
	if err := g.confirmStable(); err != nil {
		return nil, err
	}
	if !g.streams.endpoints {
		return values, nil
	}
	values[EndpointTables] = float64(g.streams.tables.Load())
	if err := g.sweep(); err != nil { // most members do not have the last table yet
		return nil, err
	}
	return values, g.streams.confirmTables()
}
