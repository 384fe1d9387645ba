package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// connect returns a session at a new ZooKeeper, or at the given one.
func connect(t *testing.T, dial zkmetatest.Dial) *session.Client {
	t.Helper()
	if dial == nil {
		dial = zkmetatest.Embedded(t).Dial
	}
	zk, err := session.New(session.Config{Servers: []string{"zk:2181"}, Dial: dial, MaxInFlight: 100})
	if err == nil {
		err = zk.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		zk.Stop(ctx)
	})
	return zk
}

// kafkaCluster writes the tree of a real Kafka 3.9.2 broker.
func kafkaCluster(t *testing.T, zk *session.Client) {
	t.Helper()
	content, err := os.ReadFile("../../zkmeta/testdata/kafka-3.9.2.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		field := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(field) != 4 || field[0] == "/" {
			continue
		}
		data, mode := []byte(field[3]), session.Persistent
		switch field[3] {
		case "null":
			data = nil
		case "empty":
			data = []byte{}
		}
		if field[1] == "ephemeral" {
			mode = session.Ephemeral
		}
		_, err := zk.Do1(t.Context(), 0, session.Create(field[0], data, mode))
		if errors.Is(err, session.ErrNoNode) { // the file leaves some parents out
			if _, err = zk.Do1(t.Context(), 0, session.Create(field[0][:strings.LastIndex(field[0], "/")], nil, session.Persistent)); err == nil {
				_, err = zk.Do1(t.Context(), 0, session.Create(field[0], data, mode))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func listing(all []Node) string {
	var out strings.Builder
	for _, n := range all {
		fmt.Fprintf(&out, "%s %q\n", n.Path, n.Data)
	}
	return out.String()
}

func take(t *testing.T, zk *session.Client) content {
	t.Helper()
	var file bytes.Buffer
	if _, err := Save(t.Context(), zk, "", &file); err != nil {
		t.Fatal(err)
	}
	c, err := parse(file.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRestoreOfKafkasTree(t *testing.T) {
	from, to := connect(t, nil), connect(t, nil)
	kafkaCluster(t, from)
	s := take(t, from)
	existing, err := Survey(t.Context(), to)
	if err != nil || !existing.Empty {
		t.Fatalf("a new ZooKeeper has %+v, %v", existing, err)
	}
	if err := Restore(t.Context(), to, s.snapshot(t), existing); err != nil {
		t.Fatal(err)
	}
	got := take(t, to)
	if got.Cluster != s.Cluster || got.Topics != s.Topics || got.Topics < 3 {
		t.Errorf("restored %+v of %+v", got.Cluster, s.Cluster)
	}
	for _, n := range s.nodes {
		there := find(got.nodes, n.Path)
		if there == nil {
			t.Errorf("%s is missing", n.Path)
			continue
		}
		changed := string(there.Data) != string(n.Data) || (there.Data == nil) != (n.Data == nil)
		_, state := statePartition(n.Path)
		if wanted := state || n.Path == zkmeta.ControllerEpochPath || n.Path == zkmeta.ProducerIDBlockPath; changed != wanted {
			t.Errorf("%s was %q and is %q", n.Path, n.Data, there.Data)
		}
	}
	if state := find(got.nodes, "/brokers/topics/orders/partitions/1/state"); string(state.Data) != `{"version":1,"leader":-1,"leader_epoch":1000001,"isr":[],"controller_epoch":1000001}` {
		t.Errorf("the state is %s", state.Data)
	}
	for _, path := range []string{"/controller", "/brokers/ids/1", "/config/changes/config_change_0000000000", "/kafka-acl-changes/acl_changes_0000000000"} {
		if find(got.nodes, path) != nil {
			t.Errorf("%s was restored", path)
		}
	}
	// The next restore over this cluster continues all numbers once more.
	before, _ := zkmeta.DecodeProducerIDBlock(find(got.nodes, zkmeta.ProducerIDBlockPath).Data)
	if existing, err = Survey(t.Context(), to); err != nil || existing.Empty || existing.Cluster != s.Cluster || existing.Topics != s.Topics {
		t.Fatalf("the restored cluster is %+v, %v", existing, err)
	}
	if err := Restore(t.Context(), to, s.snapshot(t), existing); err != nil {
		t.Fatal(err)
	}
	got = take(t, to)
	if after, _ := zkmeta.DecodeProducerIDBlock(find(got.nodes, zkmeta.ProducerIDBlockPath).Data); after.First <= before.Last {
		t.Errorf("producer ids %+v follow on %+v", after, before)
	}
	if epoch := string(find(got.nodes, zkmeta.ControllerEpochPath).Data); epoch != "2000001" {
		t.Errorf("the controller epoch is %s", epoch)
	}
}

func TestRestoreBesideRunningBrokers(t *testing.T) {
	zk := connect(t, nil)
	kafkaCluster(t, zk)
	if _, err := Survey(t.Context(), zk); err == nil || !strings.Contains(err.Error(), "registrations of the brokers 1") {
		t.Errorf("the error is %v", err)
	}
}

// Wherever a restore ends, no broker can start on a part of the state, and the next restore is complete.
func TestInterruptedRestore(t *testing.T) {
	from := connect(t, nil)
	kafkaCluster(t, from)
	s := take(t, from)
	whole := ""
	for after := 1; ; after++ {
		server := zkmetatest.Embedded(t)
		relay := zkmetatest.NewRelay(server.Dial)
		zk, other := connect(t, relay.Dial), connect(t, server.Dial)
		existing, err := Survey(t.Context(), zk)
		if err != nil {
			t.Fatal(err)
		}
		ctx, kill := context.WithCancel(t.Context())
		writes := 0
		relay.LoseRequest(func(op zkproto.Op) bool {
			if zkmetatest.IsWrite(op) {
				if writes++; writes == after {
					kill()
					return true
				}
			}
			return false
		})
		err = Restore(ctx, zk, s.snapshot(t), existing)
		kill()
		if err != nil {
			if id, err := zkmeta.New(other).Cluster.ID(t.Context(), false); id != "" && err == nil {
				t.Fatalf("after %d writes a broker can start", after)
			}
			again, err := Survey(t.Context(), other)
			if err != nil || !again.Empty {
				t.Fatalf("after %d writes: %+v, %v", after, again, err)
			}
			if err := Restore(t.Context(), other, s.snapshot(t), again); err != nil {
				t.Fatalf("after %d writes: %v", after, err)
			}
		}
		got := take(t, other)
		names := ""
		for _, n := range got.nodes {
			names += n.Path + "\n"
		}
		if whole == "" {
			whole = names
		}
		if names != whole || got.Cluster != s.Cluster {
			t.Fatalf("after %d writes the restored tree is\n%s", after, listing(got.nodes))
		}
		if err == nil {
			break
		}
	}
}

// While topics are created and deleted, a backup has each topic in full or not at all.
func TestBackupWhileTopicsChange(t *testing.T) {
	server := zkmetatest.Embedded(t)
	zk, other := connect(t, server.Dial), connect(t, server.Dial)
	kafkaCluster(t, other)
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 0; ctx.Err() == nil; i++ {
			name := fmt.Sprintf("t%d", i%3)
			ops := []session.Op{
				session.Create("/config/topics/"+name, []byte(`{"version":1,"config":{"cleanup.policy":"compact"}}`), session.Persistent),
				session.Create("/brokers/topics/"+name, []byte(`{"version":3,"topic_id":"`+protocol.NewTopicID().String()+`","partitions":{"0":[1]}}`), session.Persistent),
				session.Create("/brokers/topics/"+name+"/partitions", nil, session.Persistent),
				session.Create("/brokers/topics/"+name+"/partitions/0", nil, session.Persistent),
				session.Create("/brokers/topics/"+name+"/partitions/0/state", []byte(`{"leader":1}`), session.Persistent),
				session.Create("/admin/delete_topics/"+name, nil, session.Persistent),
			}
			for _, path := range []string{"/brokers/topics/" + name + "/partitions/0/state", "/brokers/topics/" + name + "/partitions/0", "/brokers/topics/" + name + "/partitions",
				"/brokers/topics/" + name, "/config/topics/" + name, "/admin/delete_topics/" + name} {
				ops = append(ops, session.Delete(path, session.AnyVersion))
			}
			for _, op := range ops {
				other.Do1(ctx, 0, op)
			}
		}
	}()
	seen, backups := 0, 300/race.Every(t)
	if testing.Short() {
		backups = 30
	}
	for range backups {
		s := take(t, zk)
		for _, name := range []string{"t0", "t1", "t2"} {
			topic, config := find(s.nodes, "/brokers/topics/"+name), find(s.nodes, "/config/topics/"+name)
			if topic == nil {
				continue
			}
			seen++
			if config == nil || find(s.nodes, "/admin/delete_topics/"+name) != nil {
				t.Fatalf("a part of topic %s is in the backup:\n%s", name, listing(s.nodes))
			}
		}
	}
	stop()
	<-stopped
	t.Logf("%d topics were in the backups", seen)
}

// A partition without a state would be created as a new one, and any replica could lead.
func TestRestoreOfPartitionWithoutState(t *testing.T) {
	from, to := connect(t, nil), connect(t, nil)
	kafkaCluster(t, from)
	const path = "/brokers/topics/orders/partitions/1/state"
	s := take(t, from)
	s.nodes = slices.DeleteFunc(s.nodes, func(n Node) bool { return strings.HasPrefix(n.Path, "/brokers/topics/orders/") })
	// The log directories have epochs of an earlier restore.
	logs := storage.InspectedDir{Partitions: []storage.InspectedPartition{{Epoch: 1_000_005}}}
	if err := Restore(t.Context(), to, s.snapshot(t), &Existing{}, logs); err != nil {
		t.Fatal(err)
	}
	if state := find(take(t, to).nodes, path); state == nil || !strings.Contains(string(state.Data), `"leader":-1,"leader_epoch":2000005,"isr":[]`) {
		t.Errorf("the state is %+v", state)
	}
}

func TestCheckCluster(t *testing.T) {
	dirs := func(cluster string) []storage.InspectedDir {
		return []storage.InspectedDir{{Meta: storage.Meta{ClusterID: cluster}}}
	}
	for name, c := range map[string]struct {
		existing Existing
		dirs     string
		allowed  bool
	}{
		"empty ZooKeeper":                     {Existing{Empty: true}, "", true},
		"the same cluster":                    {Existing{Cluster: "own", Topics: 3}, "own", true},
		"interrupted restore of a wrong file": {Existing{Cluster: "other", Empty: true}, "", true},
		"a new cluster took the place":        {Existing{Cluster: "other"}, "own", true},
		"another cluster with only users":     {Existing{Cluster: "other"}, "", false},
		"wrong zookeeper.connect":             {Existing{Cluster: "other", Topics: 1}, "own", false},
		"wrong file, and an empty ZooKeeper":  {Existing{Empty: true}, "other", false},
	} {
		if err := (Summary{Cluster: "own"}).CheckCluster(&c.existing, dirs(c.dirs)); (err == nil) != c.allowed {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNumbersOnlyGrow(t *testing.T) {
	if _, err := nextEpoch(math.MaxInt32 - 5); err == nil {
		t.Error("an epoch above the largest number")
	}
	far := zkmeta.ProducerIDBlock{BrokerID: 1, First: 1 << 60, Last: 1<<60 + 999}
	data, err := far.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for _, known := range [][]Node{nil, {{Path: zkmeta.ProducerIDBlockPath}}, {{Path: zkmeta.ProducerIDBlockPath, Data: data}}} {
		next, err := nextProducerIDs(time.Now(), 0, known, nil)
		if err != nil {
			t.Fatal(err)
		}
		b, err := zkmeta.DecodeProducerIDBlock(next)
		if err != nil || b.Last-b.First != 999 || len(known) > 0 && known[0].Data != nil && b.First <= far.Last {
			t.Errorf("%s, %v", next, err)
		}
	}
}

// After a mirror, the ids are far above the time. The cluster, and also its source, may have used many more since the backup.
func TestRestoreLeavesMovedProducerIDs(t *testing.T) {
	used := zkmeta.RandomProducerID()
	next, err := nextProducerIDs(time.Now(), used)
	if err != nil {
		t.Fatal(err)
	}
	if b, err := zkmeta.DecodeProducerIDBlock(next); err != nil || b.First < zkmeta.MovedProducerIDs || max(b.First-used, used-b.First) < 1e6 {
		t.Errorf("after %d: %s, %v", used, next, err)
	}
}

// The settings of groups are znodes like all others, so the format of backups has not changed.
func TestRestoreOfGroupSettings(t *testing.T) {
	from, to := connect(t, nil), connect(t, nil)
	kafkaCluster(t, from)
	set := func(zk *session.Client, group string) {
		t.Helper()
		if err := zkmeta.New(zk).Configs.Offline().Set(t.Context(), zkmeta.GroupConfig(group), map[string]string{"share.delivery.count.limit": "3"}); err != nil {
			t.Fatal(err)
		}
	}
	set(from, "jobs/eu")
	set(to, "newer than the backup")
	s := take(t, from)
	existing, err := Survey(t.Context(), to)
	if err == nil {
		err = Restore(t.Context(), to, s.snapshot(t), existing)
	}
	if err != nil {
		t.Fatal(err)
	}
	configs := zkmeta.New(to).Configs
	if groups, err := configs.Groups(t.Context(), nil); err != nil || len(groups) != 1 || groups[0] != "jobs/eu" {
		t.Errorf("the groups with settings are %q, %v", groups, err)
	}
	if own, err := configs.Get(t.Context(), zkmeta.GroupConfig("jobs/eu")); err != nil || own["share.delivery.count.limit"] != "3" {
		t.Errorf("the group has %v, %v", own, err)
	}
}

func TestRestoreDoesNotRepeatATruncation(t *testing.T) {
	s := newSite(t)
	backup := content{Summary{Cluster: "abc"}, []Node{{Path: "/config"}, {Path: "/config/topics"},
		{Path: "/config/topics/t", Data: []byte(`{"version":1,"config":{"gracchus.mirror.forks":"0:7","gracchus.mirror.state":"discarding"}}`)}}}
	if err := Restore(t.Context(), s.zk, backup.snapshot(t), &Existing{}); err != nil {
		t.Fatal(err)
	}
	s.check("/config/topics/t", `{"gracchus.mirror.state":"following"}`)
}
