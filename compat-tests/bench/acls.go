package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// oursACLs checks the rights of each request against aclsInPlace ACLs.
const oursACLs = "gracchus, 10,000 ACLs"

const aclsInPlace = 10_000

// withACLs are the properties of a broker with an authorizer. The client of the benchmark is
// anonymous and may do what no ACL is about.
var withACLs = []string{"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true"}

const (
	// aclPairs is how often both brokers are started anew. Two equal brokers can differ by some percent as
	// long as they run.
	aclPairs = 4
	// aclTurn is the number of bytes in a turn. Short turns that alternate are equally affected by what else
	// happens on the machine.
	aclTurn = 10e6
)

// aclsScenario measures what the rights of a request cost. Small requests show it best. The difference is
// small, so the scenario takes many short turns.
func aclsScenario(b *bench) error {
	subjects := []string{ours, oursACLs}
	producing := Cell{Name: "produce, 16 KiB a request"}
	consuming := Cell{Name: "consume, 16 KiB a fetch"}
	for pair := range aclPairs {
		b.progress.at(pair, aclPairs, fmt.Sprintf("pair %d", pair+1))
		if err := aclsPair(b, subjects, &producing, &consuming); err != nil {
			return err
		}
		slices.Reverse(subjects)
	}
	b.add(producing)
	b.add(consuming)
	return nil
}

// aclsPair starts a broker without ACLs and one with them, and adds rounds to the cells.
func aclsPair(b *bench, subjects []string, producing, consuming *Cell) error {
	for _, subject := range subjects {
		broker := b.start(subject)
		defer broker.StopCleanly(b)
	}
	if err := createACLs(b.running[oursACLs].addr()); err != nil {
		return err
	}
	l := load{record: 1 << 10, batch: smallBatch, codec: "none", acks: "all", bytes: min(b.scale.smallBatches, aclTurn)}
	release, err := backFreeMemory(int64(len(subjects)*b.scale.short)*l.bytes + b.scale.spare)
	if err != nil {
		return err
	}
	defer release()
	topic := b.topic()
	var writing, reads []turn
	for _, subject := range subjects {
		c := b.running[subject]
		if err := createTopics(c.addr(), 1, topic); err != nil {
			return err
		}
		writing = append(writing, turn{subject, func() (Values, error) {
			var sent traffic
			cpu, err := c.spent(func() (err error) {
				sent, err = produce(c.addr(), topic, l, b.payload.values(l.record))
				return err
			})
			return sent.perGB(cpu.Seconds()), err
		}})
		reads = append(reads, turn{subject, func() (Values, error) {
			return consumeTurn(c.addr(), c.spent, topic, reading{l, batchAtATime})
		}})
	}
	for _, m := range []struct {
		cell  *Cell
		turns []turn
	}{{producing, writing}, {consuming, reads}} {
		rounds, err := b.warmRounds(m.cell.Name, cpuPerGB, b.scale.short, m.turns)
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
	return withAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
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
	created, err := admin.CreateACLs(ctx, kadm.NewACLs().Topics(topics...).ResourcePatternType(pattern).Operations(kmsg.ACLOperationAll).Allow(user).AllowHosts("*"))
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
