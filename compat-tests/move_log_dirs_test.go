package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// logDirsOf returns the log directories of partition 0 of a topic: where it is, and where it moves to
// or "".
func logDirsOf(t *testing.T, admin *kadm.Client, topic string) (here, future string) {
	t.Helper()
	all, err := admin.DescribeBrokerLogDirs(t.Context(), 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	for dir, d := range all {
		p, ok := d.Topics[topic][0]
		switch {
		case ok && p.IsFuture:
			future = dir
		case ok:
			here = dir
		}
	}
	return here, future
}

// throttleMoves sets replica.alter.log.dirs.io.max.bytes.per.second, or removes it with "".
func throttleMoves(t *testing.T, admin *kadm.Client, rate string) {
	t.Helper()
	change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: "replica.alter.log.dirs.io.max.bytes.per.second"}
	if rate != "" {
		change.Op, change.Value = kadm.SetConfig, &rate
	}
	resp, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{change}, 1)
	if err == nil {
		_, err = resp.On("1", func(r *kadm.AlterConfigsResponse) error { return r.Err })
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestMoveBetweenLogDirs moves a partition with Kafka's tools, while records are produced.
func TestMoveBetweenLogDirs(t *testing.T) {
	t.Parallel()
	for _, target := range harness.Targets(t) {
		t.Run(target.Name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			b := target.Start(t, harness.Options{Dirs: []string{filepath.Join(dir, "a"), filepath.Join(dir, "b")}})
			tools, client := startTools(t), franz(t, b)
			admin := kadm.NewClient(client)
			createTopic(t, b, "moved", 1, map[string]string{"segment.bytes": "100000"})
			produce(t, client, "moved", 1, 0, 2000)
			here, _ := logDirsOf(t, admin, "moved")
			there := map[string]string{b.Options.Dirs[0]: b.Options.Dirs[1], b.Options.Dirs[1]: b.Options.Dirs[0]}[here]
			plan := filepath.Join(dir, "plan.json")
			if err := os.WriteFile(plan, fmt.Appendf(nil, `{"version":1,"partitions":[{"topic":"moved","partition":0,"replicas":[1],"log_dirs":[%q]}]}`, there), 0o600); err != nil {
				t.Fatal(err)
			}
			reassign := func(args ...string) string {
				return tools.run("org.apache.kafka.tools.reassign.ReassignPartitionsCommand", append([]string{"--bootstrap-server", b.Addr, "--reassignment-json-file", plan}, args...)...)
			}
			if said := reassign("--execute", "--replica-alter-log-dirs-throttle", "50000"); !strings.Contains(said, "Successfully started moving log directory to "+there+" for replica moved-0 with broker 1") {
				t.Fatalf("the tool says %s", said)
			}
			if said := reassign("--verify", "--preserve-throttles"); !strings.Contains(said, "Reassignment of replica moved-0-1 is still in progress") {
				t.Errorf("the tool says %s", said)
			}
			said := tools.run("org.apache.kafka.tools.LogDirsCommand", "--bootstrap-server", b.Addr, "--describe", "--topic-list", "moved")
			if !strings.Contains(said, `"isFuture":true`) || !strings.Contains(said, `"isFuture":false`) {
				t.Errorf("kafka-log-dirs says %s", said)
			}
			produce(t, client, "moved", 1, 2000, 3000)
			throttleMoves(t, admin, "")
			poller.Until(t, "the partition has arrived", func() bool {
				now, future := logDirsOf(t, admin, "moved")
				return now == there && future == ""
			})
			if said := reassign("--verify"); !strings.Contains(said, "Reassignment of replica moved-0-1 completed successfully") {
				t.Errorf("the tool says %s", said)
			}
			produce(t, client, "moved", 1, 3000, 3500)
			checkTopic(t, b, "moved", 1, 3500)
		})
	}
}

// TestTakeOverMoves lets Gracchus finish a move that Kafka has begun, and the other way round.
func TestTakeOverMoves(t *testing.T) {
	t.Parallel()
	kafka, gracchus := harness.StartKafka, ours()
	for _, c := range []struct {
		name          string
		first, second func(harness.TB, harness.Options) *harness.Broker
		clean         bool
	}{
		{"Gracchus after Kafka", kafka, gracchus, true},
		{"Kafka after Gracchus", gracchus, kafka, true},
		{"Gracchus after a killed Kafka", kafka, gracchus, false},
		{"Kafka after a killed Gracchus", gracchus, kafka, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			o := harness.Options{ZooKeeper: harness.ZooKeeper(t), Dirs: []string{filepath.Join(dir, "a"), filepath.Join(dir, "b")}, Properties: []string{sessionTimeout(c.clean)}}
			var there string
			if !t.Run("begin", func(t *testing.T) {
				b := c.first(t, o)
				client := franz(t, b)
				admin := kadm.NewClient(client)
				createTopic(t, b, "moved", 1, map[string]string{"segment.bytes": "100000"})
				produce(t, client, "moved", 1, 0, 3000)
				throttleMoves(t, admin, "20000")
				here, _ := logDirsOf(t, admin, "moved")
				there = map[string]string{o.Dirs[0]: o.Dirs[1], o.Dirs[1]: o.Dirs[0]}[here]
				var move kadm.AlterReplicaLogDirsReq
				move.Add(there, kadm.TopicsSet{"moved": {0: {}}})
				if _, err := admin.AlterBrokerReplicaLogDirs(t.Context(), 1, move); err != nil {
					t.Fatal(err)
				}
				poller.Until(t, "a part is copied", func() bool {
					all, err := admin.DescribeBrokerLogDirs(t.Context(), 1, nil)
					return err == nil && all[there].Topics["moved"][0].Size > 0
				})
				if _, future := logDirsOf(t, admin, "moved"); future != there {
					t.Fatalf("the partition moves to %q, not to %s", future, there)
				}
				if c.clean {
					b.StopCleanly(t)
				} else {
					b.Kill()
				}
			}) {
				return
			}
			waitForSession(t, o.ZooKeeper)
			b := c.second(t, o)
			client := franz(t, b)
			admin := kadm.NewClient(client)
			produce(t, client, "moved", 1, 3000, 3200)
			throttleMoves(t, admin, "")
			poller.Until(t, "the partition has arrived", func() bool {
				now, future := logDirsOf(t, admin, "moved")
				return now == there && future == ""
			})
			produce(t, client, "moved", 1, 3200, 3500)
			checkTopic(t, b, "moved", 1, 3500)
			b.StopCleanly(t)
			dumpLogSegments(t, startTools(t), o.Dirs)
		})
	}
}
