package main

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

const streamsGroups = "group-streams"

const (
	streamsForming   = "1,000 members form a group"
	streamsResting   = "at rest"
	streamsRolling   = "a rolling restart"
	streamsEndpoints = "a rolling restart with endpoints"
)

const (
	endpointTables = "tables of endpoints"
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

func (a streamsApp) group(c cluster, name string) streamsGroup {
	p := &streamsProtocol{topology: a.topology, endpoints: a.endpoints, threads: make([]streamThread, a.members)}
	return streamsGroup{newAssignedGroup(c.addr(), name, p, a.heartbeat), p}
}

// start returns a stable group. It lives until the end of the scenario.
func (a streamsApp) start(b *bench, c cluster, name string) (streamsGroup, error) {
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

// streamsScenario measures a large streams group.
func streamsScenario(b *bench) error {
	app := streamsApp{topology: newStreamsTopology(b), members: b.scale.heartbeating, heartbeat: b.scale.streamsHeartbeat}
	b.heapGiB = singleHeapGiB
	for _, subject := range b.modern() {
		b.progress.say("starting " + subject)
		c := cluster{b.start(subject, streamsProperties(app.heartbeat)...)}
		b.progress.say("creating the topics: " + subject)
		err := errors.Join(c.createAll(app.topology.sources), c.createAll(app.topology.changelogs))
		if err != nil {
			return err
		}
		if err := untilCoordinated(c.addr(), groupNames("any", 1000), 0); err != nil {
			return err
		}
	}
	s := &streamsRun{bench: b}
	if err := s.heatKafka(app); err != nil {
		return err
	}
	withEndpoints := app
	withEndpoints.endpoints = true
	cells := []struct {
		name    string
		measure func() error
	}{
		{streamsForming, func() error { return s.forming(app) }},
		{streamsResting, func() error { return s.resting(app) }},
		{streamsRolling, func() error { return s.rolling(streamsRolling, app) }},
		{streamsEndpoints, func() error { return s.rolling(streamsEndpoints, withEndpoints) }},
	}
	for i, cell := range cells {
		if !b.wants(cell.name) {
			continue
		}
		b.progress.at(i, len(cells), cell.name)
		if err := cell.measure(); err != nil {
			return err
		}
	}
	return nil
}

func newStreamsTopology(b *bench) streamsTopology {
	each := b.scale.heartbeating * partitionsPerMember / subtopologies
	t := streamsTopology{sources: manyPartitions{each: each}, changelogs: manyPartitions{each: each}}
	for range subtopologies {
		t.sources.topics = append(t.sources.topics, b.topic())
	}
	for range statefulSubtopologies {
		t.changelogs.topics = append(t.changelogs.topics, b.topic()+"-changelog")
	}
	return t
}

type streamsRun struct {
	*bench
	warming []streamsGroup // Kafka's small groups
}

// heatKafka starts small groups with and without endpoints, and restarts them many times.
func (s *streamsRun) heatKafka(app streamsApp) error {
	if !s.withPeers() {
		return nil
	}
	app.members = s.scale.joining
	app.heartbeat /= warmingHaste
	app.topology.sources.topics = app.topology.sources.topics[:2]
	app.topology.changelogs.topics = app.topology.changelogs.topics[:1]
	names := groupNames(s.group(), warmingGroups)
	s.warming = make([]streamsGroup, warmingGroups)
	err := together(warmingGroups, func(i int) (err error) {
		its := app
		its.endpoints = i%2 == 0
		s.warming[i], err = its.start(s.bench, s.running[kafka4], names[i])
		return err
	})
	if err != nil {
		return err
	}
	return heatJVM(s.bench, kafka4, func(cluster) error { return s.rollSmallGroups() })
}

func (s *streamsRun) rollSmallGroups() error {
	return together(len(s.warming), func(i int) error {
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
func (s *streamsRun) event(name string, turns []turn) error {
	if s.withPeers() {
		err := s.warmUp(name, cpuMS, turn{kafka4, func() (Values, error) {
			cpu, err := s.running[kafka4].spent(s.rollSmallGroups)
			return Values{cpuMS: cpu.Seconds() * 1e3}, err
		}})
		if err != nil {
			return err
		}
	}
	var watched []turn
	for _, t := range turns {
		watched = append(watched, turn{t.subject, func() (Values, error) { return s.withoutCompilers(t) }})
	}
	return s.measure(name, rareEvent, s.scale.long, watched)
}

// withoutCompilers measures a turn, and lowers its cpuMS by the share of a JVM's compilers.
func (s *streamsRun) withoutCompilers(t turn) (Values, error) {
	values, shares, err := s.watchCompilers(t)
	if err != nil || len(shares) == 0 {
		return values, err
	}
	values[compilers] = slices.Max(shares)
	values[cpuMS] *= 1 - values[compilers]/100
	return values, nil
}

// withGroups gives each broker a stable group, and calls measure with turns that use them. The members leave afterwards.
func (s *streamsRun) withGroups(app streamsApp, once func(cluster, streamsGroup) (Values, error), measure func([]turn) error) error {
	name := s.group()
	var groups []streamsGroup
	var turns []turn
	for _, subject := range s.modern() {
		s.progress.say("forming the group: " + subject)
		c := s.running[subject]
		g, err := app.start(s.bench, c, name)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		groups = append(groups, g)
		turns = append(turns, turn{subject, func() (Values, error) { return once(c, g) }})
	}
	if err := measure(turns); err != nil {
		return err
	}
	return together(len(groups), func(i int) error { return groups[i].shrinkTo(0) })
}

func (s *streamsRun) forming(app streamsApp) error {
	var turns []turn
	for _, subject := range s.modern() {
		c := s.running[subject]
		turns = append(turns, turn{subject, func() (Values, error) { return formOnce(c, app.group(c, s.group()).assignedGroup, app.members) }})
	}
	return s.event(streamsForming, turns)
}

func (s *streamsRun) resting(app streamsApp) error {
	return s.withGroups(app, restOnce, func(turns []turn) error { return s.measureLoad(streamsResting, cpuPerMinute, s.scale.long, turns) })
}

func (s *streamsRun) rolling(name string, app streamsApp) error {
	return s.withGroups(app, rollOnce, func(turns []turn) error { return s.event(name, turns) })
}

// restOnce measures two heartbeats of each member. Then it measures the broker without heartbeats, because idle partitions cost too.
func restOnce(c cluster, g streamsGroup) (Values, error) {
	d := 2 * g.interval
	cpu, err := c.spent(func() error { return g.rest(d) })
	if err != nil {
		return nil, err
	}
	if !g.stable() {
		return nil, fmt.Errorf("group %s did not stay stable", g.name)
	}
	idle, err := idleFor(g.interval, c.pids()...)
	all := msPerMinute(cpu, d)
	return Values{cpuPerMinute: all, cpuBeyondIdle: max(0, all-idle[cpuPerMinute])}, err
}

// rollOnce measures the processor time from the first stop until the group is stable.
func rollOnce(c cluster, g streamsGroup) (Values, error) {
	g.streams.tables.Store(0)
	var took time.Duration
	cpu, err := c.spent(func() (err error) {
		took, err = g.roll()
		return err
	})
	if err != nil {
		return nil, err
	}
	values := Values{untilStable: took.Seconds() * 1e3, cpuMS: cpu.Seconds() * 1e3}
	if err := g.confirmStable(); err != nil {
		return nil, err
	}
	if !g.streams.endpoints {
		return values, nil
	}
	values[endpointTables] = float64(g.streams.tables.Load())
	if err := g.sweep(); err != nil { // most members do not have the last table yet
		return nil, err
	}
	return values, g.streams.confirmTables()
}
