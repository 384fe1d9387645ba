package single

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

const aclsInPlace = 10_000

const (
	// aclPairs is how often both brokers are started anew. Two equal brokers can differ by some percent as
	// long as they run.
	aclPairs = 4
	// aclTurn is the number of bytes in a turn. Short turns that alternate are equally affected by what else
	// happens on the machine.
	aclTurn = 10e6
)

// ACLsScenario measures what the rights of a request cost. Small requests show it best. The difference is
// small, so the scenario takes many short turns.
func ACLsScenario(b *runner.Bench) error {
	subjects := []string{results.Ours, results.OursACLs}
	producing := results.Cell{Name: "produce, 16 KiB a request"}
	consuming := results.Cell{Name: "consume, 16 KiB a fetch"}
	for pair := range aclPairs {
		b.Progress.At(pair, aclPairs, fmt.Sprintf("pair %d", pair+1))
		if err := aclsPair(b, subjects, &producing, &consuming); err != nil {
			return err
		}
		slices.Reverse(subjects)
	}
	b.Add(producing)
	b.Add(consuming)
	return nil
}

// aclsPair starts a broker without ACLs and one with them, and adds rounds to the cells.
func aclsPair(b *runner.Bench, subjects []string, producing, consuming *results.Cell) error {
	for _, subject := range subjects {
		broker := b.Start(subject)
		defer broker.StopCleanly(b)
	}
	if err := createACLs(b.Running[results.OursACLs].Addr()); err != nil {
		return err
	}
	l := workload.Records{Record: 1 << 10, Batch: workload.SmallBatch, Codec: "none", Acks: "all", Bytes: min(b.Scale.SmallBatches, aclTurn)}
	release, err := noise.BackFreeMemory(int64(len(subjects)*b.Scale.ShortRounds)*l.Bytes + b.Scale.Spare)
	if err != nil {
		return err
	}
	defer release()
	topic := b.Topic()
	var writing, reads []runner.Turn
	for _, subject := range subjects {
		c := b.Running[subject]
		if err := setup.CreateTopics(c.Addr(), 1, topic); err != nil {
			return err
		}
		writing = append(writing, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			var sent workload.Traffic
			cpu, err := c.Spent(func() (err error) {
				sent, err = workload.Produce(c.Addr(), topic, l, b.Payload.Values(l.Record))
				return err
			})
			return sent.PerGB(cpu.Seconds()), err
		}})
		reads = append(reads, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			return consumeTurn(c.Addr(), c.Spent, topic, Reading{l, workload.BatchAtATime})
		}})
	}
	for _, m := range []struct {
		cell  *results.Cell
		turns []runner.Turn
	}{{producing, writing}, {consuming, reads}} {
		rounds, err := b.WarmRounds(m.cell.Name, results.CPUPerGB, b.Scale.ShortRounds, m.turns)
		if err != nil {
			return err
		}
		m.cell.Rounds = append(m.cell.Rounds, rounds...)
	}
	return nil
}

// createACLs gives the client of the benchmark its rights on its topics. All other ACLs are about
// other topics and users.
func createACLs(addr string) error {
	return setup.WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		const each = 1000
		for from := 0; from < aclsInPlace; from += each {
			var topics []string
			for i := range each {
				topics = append(topics, fmt.Sprintf("topic-%d", from+i))
			}
			if err := allow(ctx, admin, kadm.ACLPatternLiteral, "User:someone", topics...); err != nil {
				return err
			}
		}
		return allow(ctx, admin, kadm.ACLPatternPrefixed, "User:ANONYMOUS", "bench-")
	})
}

func allow(ctx context.Context, admin *kadm.Client, pattern kadm.ACLPattern, user string, topics ...string) error {
	created, err := admin.CreateACLs(ctx,
		kadm.NewACLs().Topics(topics...).ResourcePatternType(pattern).Operations(kmsg.ACLOperationAll).Allow(user).AllowHosts("*"))
	if err != nil {
		return err
	}
	for _, c := range created {
		if c.Err != nil {
			return fmt.Errorf("an ACL for %s: %w", c.Name, c.Err)
		}
	}
	return nil
}
