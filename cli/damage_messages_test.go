package cli

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// These tests check what the commands tell an operator about damage.

// failsWithin runs a command that must fail in time, with some texts in its error.
func failsWithin(t *testing.T, limit time.Duration, line string, parts ...string) (out string) {
	t.Helper()
	began := time.Now()
	got := run(t, "", strings.Fields(line)...)
	if took := time.Since(began); got.code != exit.Failed || took > limit {
		t.Errorf("gracchus %s: exit code %d after %v, want %d within %v: %s", line, got.code, took, exit.Failed, limit, got.err)
	}
	wantParts(t, got.err, parts...)
	return got.out
}

// overwrite replaces the content of a file.
func overwrite(t *testing.T, n *simulator.Node, file, content string) {
	t.Helper()
	if err := vfs.ReplaceFile(n.Disk, file, []byte(content)); err != nil {
		t.Fatal(err)
	}
}

func TestWorkerNamesTheDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 1, 1)
		orders.flip(2, 1)
		runDamage(t, exit.Damaged, "cluster scrub orders --wait")
		const want = "partition 0 of topic orders is damaged (CORRUPT_MESSAGE): if no replica is intact, " +
			"see `gracchus cluster skip-damage orders --partition 0`"
		if out := failsWithin(t, 10*time.Second, "consume orders --queue workers --exit", want); out != "v0\nv1\n" {
			t.Errorf("the worker prints %q", out)
		}
		if out := run(t, "", "doctor").out; strings.Contains(out, "Nothing holds up") {
			t.Errorf("doctor says %s", out)
		}
		wantParts(t, succeedLine(t, "", "cluster skip-damage orders -p 0 --yes").out, "orders-0 has lost the offset 2")
		expectDrained(t, "v3\nv4\n", "consume", "orders", "--queue", "workers")
		wantParts(t, run(t, "", "doctor").out, "Nothing holds up 1 queue.")
	})
}

func TestCommandsGiveUpOnACoordinatorThatKeepsLoading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := useStatefulBroker(t)
		succeedLine(t, "", "topic create orders")
		commitOffset(t, firstBroker, "billing", "orders", 1)
		commitOffset(t, firstBroker, "shipping", "orders", 1)
		offsets := topicOf(c, "__consumer_offsets")
		offsets.flip(offsets.offsetOf("billing"), 1)
		offsets.restart()
		for _, line := range []string{
			"group describe billing",
			"group list",
			"consume orders --group billing",
			"consume orders --group billing --exit",
			"consume orders --group billing --group-protocol consumer",
			"consume orders --queue workers",
		} {
			failsWithin(t, 8*time.Second, line+" --timeout 5s", "loading", "`gracchus doctor`")
		}
	})
}

func TestHintCountsTheUnrepairablePartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 2, 1, 2)
		orders.flip(1, 1, 2)
		runDamage(t, exit.Damaged, "cluster scrub orders --wait")
		wantParts(t, run(t, "", "cluster", "damage").err, "records; to give them up, run gracchus cluster skip-damage orders --partition 0")

		simulator.CreateTopicOnBrokers(t, orders.cluster.Client(), "returns", "1", 1)
		returns := topicOf(orders.cluster, "returns")
		returns.produce("v0")
		returns.flip(0, 1)
		runDamage(t, exit.Damaged, "cluster scrub returns --wait")
		wantParts(t, run(t, "", "cluster", "damage").err, "records in 2 partitions", "for each", "skip-damage orders --partition 0")
	})
}

func TestCountsOfAFullHistoryAreLowerBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const remembered = 200
		n := useBroker(t).Nodes[0]
		succeedLine(t, "", fmt.Sprint("topic create orders --partitions ", remembered+1))
		damage := func(from, to int32) (hints string) {
			for partition := from; partition < to; partition++ {
				succeedLine(t, "record\n", fmt.Sprint("produce orders --partition ", partition))
				tp := protocol.TopicPartition{Topic: "orders", Partition: partition}
				overwrite(t, n, path.Join(n.DirOf(tp), tp.String(), "leader-epoch-checkpoint"), "garbage")
			}
			return succeedLine(t, "", "cluster scrub orders --wait").err
		}
		wantParts(t, damage(0, remembered-1), "0 open, 199 ended")
		wantParts(t, fmt.Sprint(doctorFinds(t, diagnose.CheckEndedDamage)), "had 199 damaged parts")
		wantParts(t, damage(remembered-1, remembered+1), "0 open, at least 200 ended")
		wantParts(t, fmt.Sprint(doctorFinds(t, diagnose.CheckEndedDamage)), "had at least 200 damaged parts")
	})
}

func TestDamagedStartOffsetsAskForAnotherTrim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 1, 1)
		n := orders.cluster.Nodes[0]
		file := path.Join(n.DirOf(orders.tp), "log-start-offset-checkpoint")
		orders.cluster.StopBroker(1)
		overwrite(t, n, file, "\x00\x00\x00\x00")
		orders.cluster.StartBroker(1)
		listed := runDamage(t, 0, "cluster damage").Damage
		if len(listed) != 1 || listed[0].State != string(replicastatus.DamageRepaired) {
			t.Fatalf("the command lists %+v", listed)
		}
		remarks := listed[0].Reason + ". The file is written anew"
		wantParts(t, succeedLine(t, "", "cluster damage").out, remarks, "trim it again")
		found := doctorFinds(t, diagnose.CheckEndedDamage)
		wantParts(t, fmt.Sprint(found), remarks, "trim it again)", "or has stopped trusting the content")
	})
}

func TestZeroedBatchIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := useOrders(t, 1, 1)
		n := orders.cluster.Nodes[0]
		time.Sleep(3 * time.Second) // the newest records come from memory
		f, err := n.Disk.OpenFile(path.Join(n.DirOf(orders.tp), "orders-0/00000000000000000000.log"), os.O_WRONLY, 0)
		orders.must(err)
		_, err = f.WriteAt(make([]byte, 32), 0)
		orders.must(errors.Join(err, f.Close()))
		runDamage(t, exit.Damaged, "cluster scrub orders --wait")
		wantParts(t, run(t, "", "cluster", "damage").out, "is invalid: the length 0 is too small for a batch; offset 0:")
	})
}
