package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// damagedTopic is partition 0 of a topic in a simulated cluster. The methods end the test if they fail.
type damagedTopic struct {
	*testing.T
	cluster *simulator.Cluster
	tp      protocol.TopicPartition
}

func topicOf(c *simulator.Cluster, name string) damagedTopic {
	return damagedTopic{T: c.T, cluster: c, tp: protocol.TopicPartition{Topic: name}}
}

// useOrders starts brokers. The first ones have the topic orders, whose records v0 to v4 each have a batch.
func useOrders(t *testing.T, brokers int, replicas ...int32) damagedTopic {
	t.Helper()
	c := useCluster(t, simulator.Brokers(brokers), simulator.Property("log.dirs", "/a,/b"))
	simulator.CreateTopicOnBrokers(t, c.Client(), "orders", "1", replicas...)
	orders := topicOf(c, "orders")
	orders.produce("v0", "v1", "v2", "v3", "v4")
	return orders
}

func (d damagedTopic) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d damagedTopic) produce(values ...string) {
	d.Helper()
	for _, v := range values {
		succeedLine(d.T, v+"\n", "produce "+d.tp.Topic)
	}
}

func (d damagedTopic) logOn(id int32) []byte {
	return simulator.LogOf(d.cluster.Nodes[id-1].Disk, d.tp)
}

// offsetOf returns the offset of the last batch that has a text.
func (d damagedTopic) offsetOf(text string) int64 {
	d.Helper()
	offset := int64(-1)
	for b := range simulator.BatchesOf(d.logOn(1)) {
		if bytes.Contains(b.Payload(), []byte(text)) {
			offset = b.BaseOffset()
		}
	}
	if offset < 0 {
		d.Fatalf("%v has no batch with %q", d.tp, text)
	}
	return offset
}

// flip changes the last byte of a batch on some brokers, once the batch is old enough to be checked.
func (d damagedTopic) flip(offset int64, brokers ...int32) (damaged record.Batch) {
	d.Helper()
	time.Sleep(3 * time.Second)
	for _, id := range brokers {
		damaged = d.flipOn(d.cluster.Nodes[id-1], offset)
	}
	return damaged
}

func (d damagedTopic) flipOn(n *simulator.Node, offset int64) record.Batch {
	d.Helper()
	dir := path.Join(n.DirOf(d.tp), d.tp.String())
	entries, err := n.Disk.ReadDir(dir)
	d.must(err)
	for _, e := range entries {
		if path.Ext(e.Name()) != ".log" {
			continue
		}
		segment, err := vfs.ReadFile(n.Disk, path.Join(dir, e.Name()), 1<<20)
		d.must(err)
		for b := range simulator.BatchesOf(segment) {
			if b.BaseOffset() <= offset && offset <= b.LastOffset() {
				b[len(b)-1] ^= 1
				f, err := n.Disk.OpenFile(path.Join(dir, e.Name()), os.O_WRONLY, 0)
				d.must(err)
				_, err = f.WriteAt(segment, 0)
				d.must(errors.Join(err, f.Close()))
				return b
			}
		}
	}
	d.Fatalf("broker %d lacks offset %d of %v", n.ID, offset, d.tp)
	return nil
}

// leader returns the leader and its epoch.
func (d damagedTopic) leader() (id, epoch int32) {
	p, _ := d.cluster.Nodes[0].Broker().Parts().View.Snapshot().Partition(d.tp)
	return p.Leader, p.LeaderEpoch
}

// awaitEqual waits until some brokers have the same log, and none knows of damage.
func (d damagedTopic) awaitEqual(brokers ...int32) {
	d.Helper()
	poll.Within(time.Minute).Every(100*time.Millisecond).UntilNil(d.T, "the replicas are equal and intact", func() error {
		for _, id := range brokers {
			if open := d.cluster.Nodes[id-1].Broker().Parts().Store.Damage.Current(); len(open) > 0 {
				return fmt.Errorf("broker %d has %+v", id, open)
			}
			if !bytes.Equal(d.logOn(id), d.logOn(brokers[0])) {
				return fmt.Errorf("broker %d has another log", id)
			}
			for b := range simulator.BatchesOf(d.logOn(id)) {
				if err := b.CheckCRC(); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// consume reads from the start with franz-go, until it has n records or gets CORRUPT_MESSAGE.
func (d damagedTopic) consume(n int) string {
	d.Helper()
	client := d.cluster.Client(kgo.ConsumeTopics(d.tp.Topic), kgo.KeepRetryableFetchErrors())
	defer client.Close()
	ctx, cancel := context.WithTimeout(d.Context(), time.Minute)
	defer cancel()
	var got []string
	for len(got) < n && ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		if errors.Is(fetches.Err(), kerr.CorruptMessage) {
			got = append(got, "CORRUPT_MESSAGE")
			break
		}
	}
	return strings.Join(got, " ")
}

func (d damagedTopic) expectConsumed(want string) {
	d.Helper()
	if got := d.consume(len(strings.Fields(want))); got != want {
		d.Fatalf("a consumer gets %q, want %q", got, want)
	}
}

// findAll scrubs the topic, and expects damage that stays.
func (d damagedTopic) findAll() {
	d.Helper()
	runDamage(d.T, exit.Damaged, "cluster scrub "+d.tp.Topic+" --wait")
}

func (d damagedTopic) skipLine() string {
	return "cluster skip-damage " + d.tp.Topic + " --partition 0"
}

// skip runs the command, and expects it to give up batches of one record at these offsets.
func (d damagedTopic) skip(offsets ...int64) {
	d.Helper()
	var got []int64
	for _, l := range decode[cluster.SkippedDamage](d.T, strings.Fields(d.skipLine()+" --yes --json")...).Losses {
		for offset := l.From; offset < l.To; offset++ {
			got = append(got, offset)
		}
	}
	if !slices.Equal(got, offsets) {
		d.Fatalf("the command has skipped %v, want %v", got, offsets)
	}
}

func (d damagedTopic) plan() *admin.DamageSkip {
	d.Helper()
	plan, err := admin.PlanDamageSkip(d.Context(), d.cluster.Client(), d.tp)
	d.must(err)
	return plan
}

func TestConsumerGetsPastADamagedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 4, 1, 2, 3)
		damaged := orders.flip(2, 1)
		orders.expectConsumed("v0 v1 v2 v3 v4")
		poll.Until(t, "another replica leads", func() bool {
			leader, _ := orders.leader()
			return leader > 1
		})
		orders.awaitEqual(1, 2, 3)
		if aside := orders.setAsideOn(1); !bytes.Equal(aside, damaged) {
			t.Errorf("these bytes are set aside: %x, want %x", aside, damaged)
		}
		orders.reassign(1, 2, 4)
		orders.awaitEqual(1, 2, 4)
		wantParts(t, succeedLine(t, "", "cluster losses").err, "No loss is reported.")
	})
}

// setAsideOn returns the damaged bytes that a broker has kept.
func (d damagedTopic) setAsideOn(id int32) (all []byte) {
	d.Helper()
	n := d.cluster.Nodes[id-1]
	entries, err := n.Disk.ReadDir(n.DirOf(d.tp))
	d.must(err)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "gracchus-damaged.") {
			content, err := vfs.ReadFile(n.Disk, path.Join(n.DirOf(d.tp), e.Name()), 1<<20)
			d.must(err)
			all = append(all, content...)
		}
	}
	return all
}

// reassign gives the partition other replicas, and waits until they are in sync.
func (d damagedTopic) reassign(replicas ...int32) {
	d.Helper()
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(d.tp.Topic, 0, replicas)
	results, err := kadm.NewClient(d.cluster.Client()).AlterPartitionAssignments(d.Context(), req)
	d.must(errors.Join(err, results.Error()))
	poll.Within(time.Minute).Every(100*time.Millisecond).Until(d.T, "the replicas are in sync", func() bool {
		p, _ := d.cluster.Nodes[0].Broker().Parts().View.Snapshot().Partition(d.tp)
		return slices.Equal(p.Replicas, replicas) && simulator.InSync(p)
	})
}

func TestNewReplicaGetsPastADamagedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 3, 1, 2)
		orders.flip(2, 1)
		orders.reassign(1, 2, 3)
		orders.awaitEqual(1, 2, 3)
		orders.expectConsumed("v0 v1 v2 v3 v4")
	})
}

func TestMoveBetweenDisksWaitsForTheRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 2, 1, 2)
		c := orders.cluster
		c.StopBroker(2)
		orders.flip(2, 1)
		to := c.Nodes[0].Move(orders.tp)
		time.Sleep(time.Minute)
		if c.Nodes[0].DirOf(orders.tp) == to {
			t.Fatal("the damaged log has moved")
		}
		c.StartBroker(2)
		poll.Within(2*time.Minute).Every(time.Second).Until(t, "the log has moved", func() bool { return c.Nodes[0].DirOf(orders.tp) == to })
		orders.awaitEqual(1, 2)
	})
}

func TestSkipGivesUpWhatNoReplicaHas(t *testing.T) {
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		t.Run(fmt.Sprint(len(replicas), " replicas"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				orders := useOrders(t, len(replicas), replicas...)
				line := strings.Fields(orders.skipLine())
				refused(t, exit.NotFound, "nothing is unrepairable in orders-0", line...)
				_, epoch := orders.leader()
				orders.flip(1, replicas...)
				orders.flip(3, replicas...)
				orders.expectConsumed("v0 CORRUPT_MESSAGE")
				wantParts(t, run(t, "", "consume", "orders", "--from-beginning", "--exit").err, "gracchus "+orders.skipLine())
				orders.findAll()
				time.Sleep(time.Minute)
				if _, now := orders.leader(); now != epoch {
					t.Errorf("the leader epoch has gone from %d to %d", epoch, now)
				}
				wantParts(t, run(t, "", "cluster", "damage").err, orders.skipLine())
				wantParts(t, doctorFinds(t, diagnose.CheckDamagedFiles)[0].Line(), "gracchus cluster skip-damage")
				refused(t, exit.Failed, "within the offsets 1 to 1, 3 to 3? Consumers will never get them. Add --yes", line...)

				orders.skip(1, 3)
				orders.expectConsumed("v0 v2 v4")
				orders.awaitEqual(replicas...)
				wantParts(t, succeedLine(t, "", "cluster losses").out, "orders 0 1 to 1 certain damaged-log", "orders 0 3 to 3 certain")
				wantParts(t, doctorFinds(t, diagnose.CheckLostRecords)[0].Line(), "to damage that an operator has skipped")
				if found := doctorFinds(t, diagnose.CheckSetAsideRecords); len(found) > 0 {
					t.Errorf("doctor takes damaged bytes for records that can be saved: %+v", found)
				}
				refused(t, exit.NotFound, "`gracchus cluster losses orders` shows", line...)
			})
		})
	}
}

func TestSkipGivesUpOnlyWhatWasSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 1, 1)
		client := orders.cluster.Client()
		orders.flip(1, 1)
		orders.findAll()
		first := orders.plan()
		orders.flip(3, 1) // only the skip itself comes across this damage
		if losses, err := first.Run(t.Context(), client); err == nil || len(losses) > 0 || len(listLosses(t).Losses) > 0 {
			t.Fatalf("the skip returns %+v and %v", losses, err)
		}
		both := orders.plan()
		for range 2 { // a repeated request gets the same result
			if losses, err := both.Run(t.Context(), client); err != nil || len(losses) != 2 {
				t.Fatalf("the skip returns %+v and %v", losses, err)
			}
		}
		orders.flip(1, 1)
		orders.findAll()
		if losses, err := first.Run(t.Context(), client); err == nil || len(losses) > 0 {
			t.Errorf("a late request for the same offsets returns %+v and %v", losses, err)
		}
	})
}

func TestFollowersGetPastTheOnlyReplicaAfterASkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 2, 1, 2)
		succeedLine(t, "", "config alter topic orders --add-config min.insync.replicas=2")
		orders.cluster.StopBroker(2)
		succeedLine(t, "v5\n", "produce orders --acks 1")
		succeedLine(t, "v6\n", "produce orders --acks 1")
		orders.flip(5, 1)
		orders.cluster.StopBroker(1) // a follower must now reach the new leader epoch before it is in sync
		orders.cluster.StartBroker(1)
		orders.cluster.Nodes[1].Start() // StartBroker would wait for the ISR
		time.Sleep(time.Minute)
		wantParts(t, run(t, "", "cluster", "damage").err, orders.skipLine())
		orders.skip(5)
		orders.awaitEqual(1, 2)
		orders.produce("v7")
		orders.expectConsumed("v0 v1 v2 v3 v4 v6 v7")
	})
}

// The list of a segment's damage is limited, and that must not hide damage from the operator for ever.
func TestSkipOfManyPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 1, 1)
		orders.produce(strings.Fields(strings.Repeat("more ", 35))...)
		var offsets []int64
		for offset := int64(0); offset < 40; offset += 2 {
			orders.flip(offset, 1)
			offsets = append(offsets, offset)
		}
		orders.findAll()
		refused(t, exit.Failed, "more damage than was listed", strings.Fields(orders.skipLine()+" --yes")...)
		orders.skip(offsets...)
	})
}

// slowSkip makes a skip take more than two seconds, because the leader asks its follower six times over a slow link.
func slowSkip(t *testing.T) damagedTopic {
	t.Helper()
	orders := useOrders(t, 2, 1, 2)
	for _, offset := range []int64{0, 2, 4} {
		orders.flip(offset, 1, 2)
	}
	orders.findAll()
	time.Sleep(time.Minute)
	setDelay := func(delay time.Duration) {
		orders.cluster.Net.SetQuality(simulator.BrokerHost(1), simulator.BrokerHost(2), simnet.Quality{Delay: delay})
	}
	setDelay(400 * time.Millisecond)
	t.Cleanup(func() { setDelay(0) })
	return orders
}

func TestSkipOutlastsTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := slowSkip(t)
		began := time.Now()
		wantParts(t, succeedLine(t, "", orders.skipLine()+" --yes --timeout 2s").out, "orders-0 has lost the offset 4")
		if took := time.Since(began); took <= 2*time.Second {
			t.Errorf("the skip has taken only %v", took)
		}
	})
}

func TestSkipOutlastsTheCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := slowSkip(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		got := runInto(ctx, io.Discard, strings.Fields(orders.skipLine()+" --yes")...)
		wantParts(t, got.err, "the leader may go on", "`gracchus cluster losses orders`")
		orders.awaitEqual(1, 2)
		wantParts(t, succeedLine(t, "", "cluster losses").out, "orders 0 4 to 4 certain damaged-log")
	})
}

func TestSkipRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 2, 1, 2)
		refusedLine := func(code int, message, line string) {
			t.Helper()
			refused(t, code, message, strings.Fields("cluster skip-damage --yes "+line)...)
		}
		refusedLine(exit.Usage, "needs --partition", "orders")
		refusedLine(exit.Usage, "negative", "orders --partition -1")
		refusedLine(exit.NotFound, "there is no topic ordrs", "ordrs --partition 0")
		refusedLine(exit.NotFound, "there is no partition 1", "orders --partition 1")
		orders.flip(1, 1, 2)
		orders.findAll()
		plan := orders.plan()
		orders.cluster.StopBroker(2)
		refusedLine(exit.Failed, "on broker 2 is offline", "orders --partition 0")
		if losses, err := plan.Run(t.Context(), orders.cluster.Client(kgo.SeedBrokers(firstBroker))); err == nil || len(losses) > 0 {
			t.Errorf("without a replica, the skip returns %+v and %v", losses, err)
		}
	})
}

func TestSkipNeedsALeaderThatKnowsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 1, 1)
		old := startOldBroker(t, orders.cluster, kversion.V2_7_0())
		refused(t, exit.Failed, "cannot skip damage", strings.Fields(orders.skipLine()+" -b "+old)...)
	})
}

func TestRightsForSkip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useCluster(t, simulator.User("root", "secret"), simulator.User("alice", "secret"),
			simulator.Property("offsets.topic.num.partitions", "1"),
			simulator.Property("authorizer.class.name", aclAuthorizer), simulator.Property("super.users", "User:root;User:ANONYMOUS"))
		as := func(user string) {
			const login = `sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password="secret";`
			file := writeClientFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", fmt.Sprintf(login, user))
			t.Setenv(connect.FileVariable, file)
		}
		allow := func(what string) {
			as("root")
			succeedLine(t, "", "acl add --allow-principal User:alice "+what)
			as("alice")
		}
		as("root")
		succeedLine(t, "", "topic create orders")
		orders, offsets := topicOf(c, "orders"), topicOf(c, "__consumer_offsets")
		orders.produce("v0", "v1")
		succeedLine(t, "", "group reset-offsets billing --topic orders --to-earliest --execute")
		for _, d := range []damagedTopic{orders, offsets} {
			d.flip(0, 1)
			d.findAll()
		}
		allow("--topic * --operation Read --operation Write")
		refused(t, exit.Denied, "Delete on the topic", strings.Fields(orders.skipLine()+" --yes")...)
		allow("--topic * --operation Delete")
		orders.skip(0)
		refused(t, exit.Denied, "Alter on the cluster", strings.Fields(offsets.skipLine()+" --yes")...)
		allow("--cluster --operation Alter")
		offsets.skip(0)
	})
}
