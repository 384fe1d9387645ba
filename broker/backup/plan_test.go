package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

var idA, idB = protocol.TopicID{0xaa}, protocol.TopicID{0xbb}

// site is a ZooKeeper and the log directories of brokers, /logs1 and so on.
type site struct {
	t    *testing.T
	dial zkmetatest.Dial
	zk   *session.Client
	disk *vfstest.Mem
}

func newSite(t *testing.T) *site {
	dial := zkmetatest.Embedded(t).Dial
	return &site{t: t, dial: dial, zk: connect(t, dial), disk: vfstest.NewMem()}
}

func (s *site) write(name, content string) {
	s.t.Helper()
	if err := s.disk.MkdirAll(name[:strings.LastIndex(name, "/")], 0o755); err != nil {
		s.t.Fatal(err)
	}
	if err := vfs.WriteFile(s.disk, name, []byte(content), false); err != nil {
		s.t.Fatal(err)
	}
}

// log creates a log with records.
func (s *site) log(broker int32, partition string, id protocol.TopicID, epoch int32) {
	s.t.Helper()
	dir := fmt.Sprintf("/logs%d/", broker)
	s.write(dir+"meta.properties", fmt.Sprintf("version=0\nbroker.id=%d\ncluster.id=abc\n", broker))
	s.write(dir+partition+"/00000000000000000000.log", "records")
	s.write(dir+partition+"/leader-epoch-checkpoint", fmt.Sprintf("0\n1\n%d 0\n", epoch))
	if !id.IsZero() {
		s.write(dir+partition+"/partition.metadata", "version: 0\ntopic_id: "+id.String())
	}
}

func (s *site) put(path, data string) {
	s.t.Helper()
	if err := putAll(s.t.Context(), s.zk, []Node{{Path: path, Data: []byte(data)}}); err != nil {
		s.t.Fatal(err)
	}
}

// lead gives partition 0 of a topic a leader.
func (s *site) lead(topic string, broker, epoch int32) {
	s.t.Helper()
	s.put("/brokers/topics/"+topic+"/partitions/0/state", fmt.Sprintf(`{"version":1,"leader":%d,"leader_epoch":%d,"isr":[%[1]d],"controller_epoch":1}`, broker, epoch))
}

// restore restores a backup in which topic t has id A and one partition on broker 1.
func (s *site) restore() {
	s.t.Helper()
	backup := content{Summary{Cluster: "abc"}, []Node{{Path: "/brokers"}, {Path: "/brokers/seqid"}, {Path: "/brokers/topics"},
		{Path: "/brokers/topics/t", Data: fmt.Appendf(nil, `{"version":3,"topic_id":"%v","partitions":{"0":[1]}}`, idA)}}}
	if err := Restore(s.t.Context(), s.zk, backup.snapshot(s.t), &Existing{}); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) plan(brokers ...int32) *Plan {
	s.t.Helper()
	var dirs []storage.InspectedDir
	for _, id := range brokers {
		dir, err := storage.Inspect(s.disk, fmt.Sprint("/logs", id))
		if err != nil {
			s.t.Fatal(err)
		}
		dirs = append(dirs, dir)
	}
	existing, err := Inspect(s.t.Context(), s.zk)
	if err != nil {
		s.t.Fatal(err)
	}
	p, err := PlanRebuild(dirs, existing)
	if err != nil {
		s.t.Fatal(err)
	}
	return p
}

func keepAll(string) map[string]string { return map[string]string{"retention.ms": "-1"} }

// rebuild plans and rebuilds. Afterwards ZooKeeper must account for all logs of these brokers.
func (s *site) rebuild(brokers ...int32) *Plan {
	s.t.Helper()
	p := s.plan(brokers...)
	if err := p.Rebuild(s.t.Context(), s.zk, s.disk, keepAll); err != nil {
		s.t.Fatal(err)
	}
	if next := s.plan(brokers...); !next.IsEmpty() {
		s.t.Errorf("the next plan has %+v", next.Topics)
	}
	return p
}

func (s *site) check(path, want string) {
	s.t.Helper()
	if r, err := s.zk.Do1(s.t.Context(), 0, session.Get(path, nil)); err != nil || !strings.Contains(string(r.Data), want) {
		s.t.Errorf("%s is %s, %v; want %s", path, r.Data, err, want)
	}
}

func (s *site) checkFile(name, want string) {
	s.t.Helper()
	if data, err := vfs.ReadFile(s.disk, name, 1000); err != nil || string(data) != want {
		s.t.Errorf("%s has %q, %v; want %q", name, data, err, want)
	}
}

func TestRebuildWithoutBackup(t *testing.T) {
	s := newSite(t)
	s.log(1, "orders-0", idA, 7)
	s.log(1, "orders-2", protocol.TopicID{}, 0)
	p := s.rebuild(1)
	if len(p.Topics) != 1 || !slices.Equal(p.Topics[0].Missing, []int32{1}) || p.Topics[0].ID != idA {
		t.Errorf("the plan is %+v", p)
	}
	s.check("/brokers/topics/orders", `"partitions":{"0":[1],"1":[1],"2":[1]}`)
	s.check("/brokers/topics/orders/partitions/0/state", `"leader":-1,"leader_epoch":1000007,"isr":[]`)
	s.check("/config/topics/orders", `"retention.ms":"-1"`)
	s.check("/cluster/id", `"id":"abc"`)

	s.log(2, "orders-0", idA, 3)
	s.log(2, "orders-1", idA, 9)
	if p = s.rebuild(2); len(p.Topics) != 1 || p.Topics[0].IsNew || len(p.Topics[0].Missing) != 0 {
		t.Errorf("the second plan is %+v", p)
	}
	s.check("/brokers/topics/orders", `"partitions":{"0":[1,2],"1":[2],"2":[1]}`)
	s.check("/brokers/topics/orders/partitions/1/state", `"isr":[]`)

	// A partition that has had a leader gets further replicas, too. One of them may have more records.
	s.lead("orders", 2, 2_000_010)
	s.log(3, "orders-0", idA, 9)
	s.rebuild(3)
	s.check("/brokers/topics/orders", `"0":[1,2,3]`)
	s.check("/brokers/topics/orders/partitions/0/state", `"leader":-1,"leader_epoch":3000010,"isr":[]`)
}

// The user can take any time to agree to a plan.
func TestRestoreNoticesABrokerThatStartsDuringTheQuestion(t *testing.T) {
	for path, want := range map[string]string{"/brokers/ids/1": "stop all brokers", "/controller_epoch": "meanwhile"} {
		s := newSite(t)
		s.restore()
		s.log(1, "later-0", idB, 3)
		plan := s.plan(1)
		s.put(path, "77")
		empty := content{Summary: Summary{Cluster: "abc"}}.snapshot(t)
		for name, err := range map[string]error{
			"rebuild": plan.Rebuild(t.Context(), s.zk, s.disk, keepAll),
			"restore": Restore(t.Context(), s.zk, empty, plan.existing),
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the %s after a write to %s ends with %v", name, path, err)
			}
		}
	}
}

// A log that never had a record does not say its topic's id. The next host may have the records.
func TestRebuildBeginsWithEmptyLogs(t *testing.T) {
	s := newSite(t)
	for _, broker := range []int32{1, 2} {
		s.write(fmt.Sprintf("/logs%d/meta.properties", broker), fmt.Sprintf("version=0\nbroker.id=%d\ncluster.id=abc\n", broker))
		s.write(fmt.Sprintf("/logs%d/t-%[1]d/00000000000000000000.log", broker), "")
		s.rebuild(broker)
	}
	s.log(3, "t-0", idA, 4)
	if p := s.rebuild(3); len(p.Topics) != 1 || p.Topics[0].Name != "t" {
		t.Errorf("the plan has %+v", p.Topics)
	}
	s.check("/brokers/topics/t", idA.String()+`","partitions":{"0":[3],"1":[1],"2":[2]}`)

	s.log(4, "t-0", idB, 4) // now the id is known
	s.rebuild(4)
	s.check("/brokers/topics/t", idA.String())
}

func TestRebuildOfOtherTopicID(t *testing.T) {
	const recovered = "t.recovered-bb000000"
	for name, c := range map[string]struct {
		prepare  func(*site)
		replaces bool
	}{
		"no sign of the backup's topic": {func(*site) {}, true},
		"its replica has no log": {func(s *site) {
			s.put(review.BrokerPath(1), "")
			s.put(review.ReportPath("t", 1), `{"missing":{"0":[1]}}`)
		}, true},
		"its replica has a log":          {func(s *site) { s.put(review.BrokerPath(1), "") }, false},
		"it has had a leader":            {func(s *site) { s.lead("t", 1, 1_000_001) }, false},
		"it has records on this machine": {func(s *site) { s.log(2, "t-1", idA, 0) }, false},
		"another machine has rebuilt it": {func(s *site) { s.log(3, "t-0", idA, 0); s.rebuild(3) }, false},
		"it waits for its deletion":      {func(s *site) { s.put(zkmeta.DeleteTopicPath("t"), "") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.restore()
			s.log(2, "t-0", idB, 4)
			s.write("/logs2/cleaner-offset-checkpoint", "0\n2\nt 0 17\nu 0 3\n")
			c.prepare(s)
			s.rebuild(2)
			if c.replaces {
				s.check("/brokers/topics/t", idB.String()+`","partitions":{"0":[2]}`)
				return
			}
			s.check("/brokers/topics/t", idA.String())
			s.check("/brokers/topics/"+recovered, idB.String()+`","partitions":{"0":[2]}`)
			s.checkFile("/logs2/"+recovered+"-0/00000000000000000000.log", "records")
			// Without the cleaned offset, recovery would cut a compacted log at its first gap.
			s.checkFile("/logs2/cleaner-offset-checkpoint", "0\n2\n"+recovered+" 0 17\nu 0 3\n")
		})
	}
}

// A partition that no log directory has begins as a new one. With the state of the old topic it would wait for its replicas.
func TestReplacedTopicLeavesNoState(t *testing.T) {
	s := newSite(t)
	s.restore()
	s.log(2, "t-1", idB, 4)
	s.rebuild(2)
	s.check("/brokers/topics/t", idB.String()+`","partitions":{"0":[2],"1":[2]}`)
	_, err := s.zk.Do1(t.Context(), 0, session.Get("/brokers/topics/t/partitions/0", nil))
	if !errors.Is(err, session.ErrNoNode) {
		t.Errorf("the partition of the old topic is left: %v", err)
	}
}

func TestRebuildKeepsLogsApart(t *testing.T) {
	for name, prepare := range map[string]func(*site){
		"the follower has diverged":        func(s *site) { s.put(review.ReportPath("t", 2), `{"strays":{"0":"diverged"}}`) },
		"the partition has begun again":    func(s *site) { s.lead("t", 1, 0) },
		"the topic waits for its deletion": func(s *site) { s.put(zkmeta.DeleteTopicPath("t"), "") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.restore()
			s.log(2, "t-0", idA, 4)
			prepare(s)
			p := s.rebuild(2)
			if len(p.Topics) != 1 || p.Topics[0].From != "t" || p.Topics[0].ID == idA {
				t.Fatalf("the plan has %+v", p.Topics)
			}
			s.checkFile("/logs2/"+p.Topics[0].Name+"-0/partition.metadata", "version: 0\ntopic_id: "+p.Topics[0].ID.String())
			s.check("/brokers/topics/t", `"partitions":{"0":[1]}`)
		})
	}
}

func TestRebuildAboveEpochsOfEarlierRestore(t *testing.T) {
	s := newSite(t)
	s.restore()
	s.log(1, "t-0", idA, 1_000_003)
	s.rebuild(1)
	s.check("/brokers/topics/t/partitions/0/state", `"leader_epoch":2000003`)
}

func TestRebuildDropsOldDeletionRequest(t *testing.T) {
	s := newSite(t)
	s.restore()
	s.put(zkmeta.DeleteTopicPath("u"), "")
	s.log(1, "u-0", idB, 0)
	s.rebuild(1)
	if _, err := s.zk.Do1(t.Context(), 0, session.Exists(zkmeta.DeleteTopicPath("u"), nil)); err == nil {
		t.Error("the controller would delete the rebuilt topic")
	}
}

// Wherever a rebuild ends, the next one completes it.
func TestInterruptedRebuild(t *testing.T) {
	for after := 1; ; after += 2 {
		s := newSite(t)
		s.restore()
		s.lead("t", 1, 1_000_001)
		s.log(2, "t-0", idA, 4)
		s.log(2, "t-1", idB, 0)
		s.log(2, "u-0", protocol.TopicID{0xcc}, 0)
		relay := zkmetatest.NewRelay(s.dial)
		zk := connect(t, relay.Dial)
		ctx, kill := context.WithCancel(t.Context())
		writes := 0
		relay.LoseRequest(func(op zkproto.Op) bool {
			if zkmetatest.IsWrite(op) {
				writes++
			}
			if writes == after {
				kill()
			}
			return writes >= after && zkmetatest.IsWrite(op)
		})
		err := s.plan(2).Rebuild(ctx, zk, s.disk, keepAll)
		kill()
		if !s.plan(2).IsEmpty() {
			s.rebuild(2)
		}
		s.check("/cluster/id", `"id":"abc"`)
		s.check("/brokers/topics/t", `"0":[1,2]`)
		for _, partition := range []string{"t/partitions/0", "t.recovered-bb000000/partitions/1", "u/partitions/0"} {
			s.check("/brokers/topics/"+partition+"/state", `"isr":[]`)
		}
		if t.Failed() {
			t.Fatalf("after %d writes", after)
		}
		if err == nil {
			return
		}
	}
}

func TestPlanRefusesDirectories(t *testing.T) {
	dir := storage.InspectedDir{Path: "/x", Meta: storage.Meta{BrokerID: 1}, Partitions: []storage.InspectedPartition{{TopicPartition: protocol.TopicPartition{Topic: "a"}}}}
	for name, dirs := range map[string][]storage.InspectedDir{
		"belongs to cluster other": {{Path: "/x", Meta: storage.Meta{BrokerID: 1, ClusterID: "other"}}},
		"has no meta.properties":   {{Path: "/x", Meta: storage.Meta{BrokerID: -1}}},
		"two log directories":      {dir, dir},
	} {
		if _, err := PlanRebuild(dirs, &Existing{Cluster: "abc"}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%v, want %q", err, name)
		}
	}
}
