package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/classic"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

const (
	formingCell = "100 members form a group"
	oneMoreCell = "one more member joins 1,000"
)

const (
	UntilStable   = "until stable ms"
	CPUMillis     = "cpu ms"
	cpuAddedMS    = "cpu ms beyond heartbeats"
	joinTook      = "join ms"
	longestCommit = "longest commit ms"
)

const (
	partitionsPerMember = 10
	// formingHeartbeat is a tenth of the default, so that a turn is short.
	formingHeartbeat = 500 * time.Millisecond
	// assignmentInterval is the default time between two runs of the assignor.
	assignmentInterval = time.Second
)

// assignmentProperties are equal for all brokers. The long session lets a group rest while another broker is measured.
var assignmentProperties = []string{
	fmt.Sprint("group.consumer.heartbeat.interval.ms=", formingHeartbeat.Milliseconds()),
	fmt.Sprint("group.consumer.min.heartbeat.interval.ms=", formingHeartbeat.Milliseconds()),
	"group.consumer.session.timeout.ms=600000", "group.consumer.max.session.timeout.ms=600000",
}

// AssignmentScenario measures rebalances of the consumer group protocol of Kafka 4, with the assignor uniform.
func AssignmentScenario(b *runner.Bench) error {
	few := setup.ManyPartitions{Topics: []string{b.Topic(), b.Topic()}, Each: b.Scale.Joining * partitionsPerMember / 2}
	for _, subject := range b.Modern() {
		b.Progress.Say("starting " + subject)
		c := runner.Cluster{b.Start(subject, assignmentProperties...)}
		if err := errors.Join(createAll(c, few), setup.UntilCoordinated(c.Addr(), setup.Numbered("any", 1000), 0)); err != nil {
			return err
		}
	}
	b.Progress.At(0, 3, "many groups form")
	err := runner.HeatJVM(b, results.Kafka4, func(c runner.Cluster) error {
		groups := setup.Numbered(b.Group(), 20)
		return parallel.Run(len(groups), func(i int) error {
			_, err := formOnce(c, newConsumerGroup(c.Addr(), groups[i], few), b.Scale.Joining)
			return err
		})
	})
	if err != nil {
		return err
	}
	if b.Wants(formingCell) {
		b.Progress.At(1, 3, formingCell)
		var turns []runner.Turn
		for _, subject := range b.Modern() {
			c := b.Running[subject]
			turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
				return formOnce(c, newConsumerGroup(c.Addr(), b.Group(), few), b.Scale.Joining)
			}})
		}
		if err := b.MeasureLoad(formingCell, CPUMillis, b.Scale.Rounds, turns); err != nil {
			return err
		}
	}
	if !b.Wants(oneMoreCell) {
		return nil
	}
	b.Progress.At(2, 3, oneMoreCell)
	return measureOneMore(b, few)
}

func createAll(c runner.Cluster, p setup.ManyPartitions) error {
	for _, topic := range p.Topics { // Kafka's controller cannot create all at once
		if err := setup.CreateTopics(c.Addr(), p.Each, topic); err != nil {
			return err
		}
	}
	return c.UntilLed(p.Topics...)
}

// formOnce lets members start within one heartbeat interval. It measures until the group is stable.
func formOnce(c runner.Cluster, g *assignedGroup, members int) (results.Values, error) {
	defer g.disconnect()
	if err := g.connect(members); err != nil {
		return nil, err
	}
	var took time.Duration
	cpu, err := c.Spent(func() (err error) {
		took, err = g.form()
		return err
	})
	if err != nil {
		return nil, err
	}
	return results.Values{UntilStable: took.Seconds() * 1e3, CPUMillis: cpu.Seconds() * 1e3}, errors.Join(g.confirmStable(), g.shrinkTo(0))
}

func measureOneMore(b *runner.Bench, few setup.ManyPartitions) error {
	more := setup.ManyPartitions{Each: few.Each}
	for range b.Scale.Heartbeating*partitionsPerMember/few.Each - len(few.Topics) {
		more.Topics = append(more.Topics, b.Topic())
	}
	all := setup.ManyPartitions{Topics: slices.Concat(few.Topics, more.Topics), Each: few.Each}
	var turns []runner.Turn
	for _, subject := range b.Modern() {
		b.Progress.Say(oneMoreCell + ", forming the group: " + subject)
		c := b.Running[subject]
		if err := createAll(c, more); err != nil {
			return err
		}
		g := newConsumerGroup(c.Addr(), b.Group(), all)
		defer g.disconnect()
		if err := g.connect(b.Scale.Heartbeating); err != nil {
			return err
		}
		if _, err := g.settle(); err != nil {
			return fmt.Errorf("%s, %s: %w", oneMoreCell, subject, err)
		}
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) { return oneMoreOnce(c, g) }})
	}
	return b.MeasureLoad(oneMoreCell, CPUMillis, b.Scale.Rounds, turns)
}

// oneMoreOnce adds a member twice: first to measure the processor time, then while another group commits.
func oneMoreOnce(c runner.Cluster, g *assignedGroup) (results.Values, error) {
	values := results.Values{}
	for _, measure := range []func(runner.Cluster, *assignedGroup, results.Values) error{measureJoin, measureCommits} {
		members := len(g.members)
		time.Sleep(assignmentInterval) // so the join runs the assignor at once
		if err := g.connect(1); err != nil {
			return nil, err
		}
		if err := measure(c, g, values); err != nil {
			return nil, err
		}
		if err := g.confirmStable(); err != nil {
			return nil, err
		}
		time.Sleep(assignmentInterval)
		if err := g.shrinkTo(members); err != nil {
			return nil, err
		}
		if _, err := g.settle(); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// measureJoin measures from the join of the last member until the group is stable. Each member must send a
// heartbeat for that. It would send one anyway, so the cost of as many plain heartbeats is subtracted.
func measureJoin(c runner.Cluster, g *assignedGroup, values results.Values) error {
	sweeps := 0
	cpu, err := c.Spent(func() (err error) {
		begin := time.Now()
		if err := g.members[len(g.members)-1].heartbeat(); err != nil {
			return err
		}
		values[joinTook] = time.Since(begin).Seconds() * 1e3
		sweeps, err = g.settle()
		return err
	})
	if err != nil {
		return err
	}
	plain, err := c.Spent(g.sweep)
	values[CPUMillis], values[cpuAddedMS] = cpu.Seconds()*1e3, max(0, cpu-time.Duration(sweeps)*plain).Seconds()*1e3
	return err
}

// measureCommits measures the commits of another group, from the join of the last member until the group is
// stable. Both groups are in the same partition of __consumer_offsets.
func measureCommits(c runner.Cluster, g *assignedGroup, values results.Values) error {
	w, err := wire.Dial(c.Addr())
	if err != nil {
		return err
	}
	defer w.Close()
	other := &classic.Member{Conn: w, Topic: g.protocol.(consumerProtocol).Topics[0], Generation: -1}
	for i := 0; other.Group == "" || setup.OffsetsPartition(other.Group) != setup.OffsetsPartition(g.name); i++ {
		other.Group = fmt.Sprint("other-", i)
	}
	warm := 0
	if _, err := other.CommitWhile(func() bool { warm++; return warm <= 100 }); err != nil {
		return err
	}
	var took []float64
	begun := make(chan struct{})
	stop := parallel.InBackground(func(ctx context.Context) (err error) {
		first := true
		took, err = other.CommitWhile(func() bool {
			if first {
				first = false
				close(begun)
				return true
			}
			return ctx.Err() == nil
		})
		return err
	})
	<-begun
	if err = g.members[len(g.members)-1].heartbeat(); err == nil {
		_, err = g.settle()
	}
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	slices.Sort(took)
	values[results.P99], values[longestCommit] = results.Percentile(took, 0.99), slices.Max(took)
	return nil
}
