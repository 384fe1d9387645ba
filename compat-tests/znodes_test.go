package compat

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestZnodes runs the same operations with Kafka 3.9.2 and Gracchus, each with a separate
// ZooKeeper path. It compares the znodes while the brokers run and after they have stopped:
// paths, kinds, versions, ACLs, and data. It compares each field of the data, and distinguishes
// null from empty.
func TestZnodes(t *testing.T) {
	t.Parallel()
	compareZnodes(t, harness.Options{ZooKeeper: harness.ZooKeeper(t)})
}

// compareZnodes compares the znodes of both brokers. Each has a path of its own in the same
// ZooKeeper.
func compareZnodes(t *testing.T, o harness.Options) {
	t.Helper()
	of := func(path string, start func(harness.TB, harness.Options) *harness.Broker) (running, stopped map[string]znode) {
		o := o
		o.ZooKeeper += path
		return treesOf(t, o, start)
	}
	kafkaRunning, kafkaStopped := of("-kafka", harness.StartKafka)
	running, stopped := of("-gracchus", ours())
	addFeatures(t, kafkaRunning, kafkaStopped)
	removeGenerations(t, running)
	removeGenerations(t, stopped)
	compareTrees(t, "while it runs", running, kafkaRunning)
	compareTrees(t, "after it has stopped", stopped, kafkaStopped)
}

// removeGenerations removes the znodes that Kafka does not have. They must be as protected as the topics.
func removeGenerations(t *testing.T, znodes map[string]znode) {
	t.Helper()
	for _, path := range []string{"/gracchus_generations", "/gracchus_generations/1"} {
		if got, want := znodes[path].ACL, znodes["/brokers/topics"].ACL; !slices.Equal(got, want) {
			t.Errorf("%s has the ACL %v, want %v", path, got, want)
		}
		delete(znodes, path)
	}
}

// addFeatures adds the other intended differences to Kafka's znodes. Gracchus registers its features, turns
// them on in /feature, and turns them off when it stops. It also registers that it takes metadata in parts.
func addFeatures(t *testing.T, running, stopped map[string]znode) {
	t.Helper()
	registration, ok := running["/brokers/ids/1"].Data.(map[string]any)
	features, ok2 := running["/feature"].Data.(map[string]any)
	if !ok || !ok2 {
		t.Fatalf("Kafka's registration is %s, and its features are %s", running["/brokers/ids/1"], running["/feature"])
	}
	levels := map[string]any{"acl.version": 1.0, "failover.version": 2.0, "group.version": 1.0, "mirror.version": 3.0, "queue.version": 1.0, "relay.version": 2.0, "share.version": 1.0, "streams.version": 1.0, "transaction.version": 2.0}
	ranges := map[string]any{}
	for name, level := range levels {
		ranges[name] = map[string]any{"min_version": 0.0, "max_version": level}
	}
	registration["features"], features["gracchus"] = ranges, levels
	registration["gracchus_metadata_parts"] = true
	registration["gracchus_logs_in_doubt"] = true // the log directory is new, and might replace a lost one
	for i, znodes := range []map[string]znode{running, stopped} {
		n := znodes["/feature"]
		n.Version += int32(i + 1)
		znodes["/feature"] = n
	}
}

func treesOf(t *testing.T, o harness.Options, start func(harness.TB, harness.Options) *harness.Broker) (running, stopped map[string]znode) {
	t.Helper()
	o.Properties = append([]string{"log.segment.delete.delay.ms=100", "broker.rack=r1"}, o.Properties...)
	conn, root := dialZooKeeper(t, o.ZooKeeper)
	b := start(t, o)
	client := franz(t, b)
	admin := kadm.NewClient(client)
	ctx := within(t, 2*time.Minute)

	createTopic(t, b, "one", 1, map[string]string{"segment.bytes": "100000"})
	createTopic(t, b, "three", 3, nil)
	if _, err := admin.CreateTopic(ctx, 2, 1, nil, "bare"); err != nil {
		t.Fatal(err)
	}
	createTopic(t, b, "gone", 2, nil)
	produce(t, client, "three", 3, 0, 30) // allocates a block of producer ids
	if _, err := admin.UpdatePartitions(ctx, 4, "one"); err != nil {
		t.Fatal(err)
	}
	value := "200000"
	for _, name := range []string{"segment.bytes", "max.message.bytes"} {
		if altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: name, Value: &value}}, "one"); err != nil || altered[0].Err != nil {
			t.Fatalf("change of a configuration: error %v", err)
		}
	}
	if altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}, "three"); err != nil || altered[0].Err != nil {
		t.Fatalf("change of a configuration: error %v", err)
	}
	if gone, err := admin.DeleteTopics(ctx, "gone"); err != nil || gone.Error() != nil {
		t.Fatalf("deletion of a topic: error %v", err)
	}
	poller.Until(t, "the deletion is complete", func() bool {
		left, _, err := conn.Children(root + "/admin/delete_topics")
		there, _, err2 := conn.Exists(root + "/brokers/topics/gone")
		return err == nil && err2 == nil && len(left) == 0 && !there
	})
	poller.Until(t, "the new partitions have leaders", func() bool {
		_, err := conn.Sync(root)
		there, _, err2 := conn.Exists(root + "/brokers/topics/one/partitions/3/state")
		return err == nil && err2 == nil && there
	})
	running = tree(t, conn, root)
	b.StopCleanly(t)
	return running, tree(t, conn, root)
}

type znode struct {
	Ephemeral bool
	Version   int32
	ACL       []zk.ACL
	Null      bool
	Data      any // parsed JSON, or the text
	raw       string
}

func tree(t *testing.T, conn *zk.Conn, root string) map[string]znode {
	t.Helper()
	all := map[string]znode{}
	var walk func(path string)
	walk = func(path string) {
		data, stat, err := conn.Get(root + path)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		acl, _, err := conn.GetACL(root + path)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		n := znode{Ephemeral: stat.EphemeralOwner != 0, Version: stat.Version, ACL: acl, Null: data == nil, raw: string(data)}
		text := volatileText(path, string(data))
		if json.Unmarshal([]byte(text), &n.Data) != nil {
			n.Data = text
		}
		n.Data = volatileFields(n.Data)
		all[path] = n
		children, _, err := conn.Children(root + path)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		for _, child := range children {
			walk(path + "/" + child)
		}
	}
	walk("")
	return all
}

// volatileText replaces values that differ in each run, if they are not fields of a JSON
// object.
func volatileText(path, text string) string {
	if path == "" { // the znode of the chroot itself
		return text
	}
	return regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllString(text, "127.0.0.1:PORT")
}

// volatileFields replaces such values in parsed JSON: ids, times, and ports. It keeps their
// format.
func volatileFields(v any) any {
	object, ok := v.(map[string]any)
	if !ok {
		return v
	}
	for name, value := range object {
		switch {
		case name == "id" || name == "topic_id":
			if text, ok := value.(string); ok && regexp.MustCompile(`^[A-Za-z0-9_-]{22}$`).MatchString(text) {
				object[name] = "ID"
			}
		case name == "timestamp":
			if text, ok := value.(string); ok && regexp.MustCompile(`^\d{13}$`).MatchString(text) {
				object[name] = "TIME"
			}
		case name == "port":
			if n, ok := value.(float64); ok && n > 0 {
				object[name] = "PORT"
			}
		}
	}
	return object
}

func compareTrees(t *testing.T, when string, got, want map[string]znode) {
	t.Helper()
	var paths []string
	for path := range want {
		paths = append(paths, path)
	}
	for path := range got {
		if _, ok := want[path]; !ok {
			t.Errorf("%s: %s exists, but not with Kafka: %s", when, path, got[path].raw)
		}
	}
	sort.Strings(paths)
	if len(paths) < 30 || !slices.ContainsFunc(paths, func(p string) bool { return strings.HasSuffix(p, "/partitions/2/state") }) {
		t.Fatalf("%s: Kafka left only the znodes %v", when, paths)
	}
	for _, path := range paths {
		g, ok := got[path]
		if !ok {
			t.Errorf("%s: %s is missing; with Kafka it is %s", when, path, want[path].raw)
			continue
		}
		if w := want[path]; g.Ephemeral != w.Ephemeral || g.Version != w.Version || g.Null != w.Null || !reflect.DeepEqual(g.ACL, w.ACL) || !reflect.DeepEqual(g.Data, w.Data) {
			t.Errorf("%s: %s\n got %s\nwant %s", when, path, g, w)
		}
	}
}

func (n znode) String() string {
	text := n.raw
	if n.Null {
		text = "null"
	}
	return fmt.Sprintf("version %d ephemeral %v acl %v %s", n.Version, n.Ephemeral, n.ACL, text)
}
