package zkmeta

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a server with two clients: c is connected through a relay, admin directly.
type fixture struct {
	*testing.T
	ctx   context.Context
	relay *zkmetatest.Relay
	c     *Client
	admin *Client
}

func newFixture(t *testing.T) *fixture { return fixtureOn(t, zkmetatest.Start(t)) }

func fixtureOn(t *testing.T, s *zkmetatest.Server) *fixture {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	f := &fixture{T: t, ctx: ctx, relay: zkmetatest.NewRelay(s.Dial)}
	t.Cleanup(f.relay.Close)
	f.c, f.admin = f.connect(s, f.relay.Dial), f.connect(s, s.Dial)
	return f
}

func (f *fixture) connect(s *zkmetatest.Server, dial zkmetatest.Dial) *Client {
	f.Helper()
	zk, err := session.New(session.Config{Servers: []string{"zk:1"}, Chroot: s.Chroot, SessionTimeout: 6 * time.Second, Dial: dial})
	if err != nil {
		f.Fatal(err)
	}
	if err := zk.Start(f.ctx); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() {
		if err := zk.Stop(context.Background()); err != nil {
			f.Errorf("stop: %v", err)
		}
	})
	return New(zk)
}

// ok ends the test on an error.
func (f *fixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// id returns the session of the client under test.
func (f *fixture) id() session.ID { return f.c.Session().SessionID() }

// node reads a node that must exist.
func (f *fixture) node(path string) session.Result {
	f.Helper()
	r, err := f.admin.tree.doOne(f.ctx, session.Get(path, nil))
	if err != nil {
		f.Fatal(err)
	}
	return r
}

// absent checks that a node does not exist.
func (f *fixture) absent(path string) {
	f.Helper()
	if _, err := f.admin.tree.doOne(f.ctx, session.Exists(path, nil)); !errors.Is(err, session.ErrNoNode) {
		f.Errorf("%s: %v, want no node", path, err)
	}
}

// put creates or overwrites a node without any of zkmeta's checks.
func (f *fixture) put(path string, data []byte) {
	f.Helper()
	err := f.admin.tree.createRecursive(f.ctx, path, data)
	if errors.Is(err, session.ErrNodeExists) {
		_, err = f.admin.tree.doOne(f.ctx, session.Set(path, data, session.AnyVersion))
	}
	f.ok(err)
}

// holds compares a node's data with JSON, and checks its version.
func (f *fixture) holds(path, want string, version int32) session.Result {
	f.Helper()
	r := f.node(path)
	if string(r.Data) != want || r.Stat.Version != version {
		f.Errorf("%s holds %s at version %d, want %s at %d", path, r.Data, r.Stat.Version, want, version)
	}
	return r
}

// candidate registers a broker, so that it can be elected.
func (f *fixture) candidate(id int32) {
	f.Helper()
	_, err := f.admin.Brokers.Register(f.ctx, f.admin.Session().SessionID(), broker(id))
	f.ok(err)
}

// elected makes the client under test the controller.
func (f *fixture) elected() Claim {
	f.Helper()
	f.ok(f.admin.Cluster.EnsurePaths(f.ctx))
	f.candidate(1)
	claim, won, err := f.c.Election.Claim(f.ctx, f.id(), 1)
	f.ok(err)
	if !won {
		f.Fatal("the broker did not become the controller")
	}
	return claim
}

func tp(topic string, p int32) protocol.TopicPartition {
	return protocol.TopicPartition{Topic: topic, Partition: p}
}

func state(claim Claim, leader int32, isr ...int32) PartitionState {
	return PartitionState{Leader: leader, ISR: isr, ControllerEpoch: claim.Epoch}
}

var testID = protocol.TopicID{1, 2, 3}

func broker(id int32) BrokerRegistration {
	return BrokerRegistration{ID: id, JMXPort: -1, TimestampMS: 5, Endpoints: []Endpoint{{"PLAINTEXT", "PLAINTEXT", "h", 9092}}}
}

const brokerJSON = `{"version":5,"host":"h","port":9092,"jmx_port":-1,"timestamp":"5","endpoints":["PLAINTEXT://h:9092"],"listener_security_protocol_map":{"PLAINTEXT":"PLAINTEXT"},"features":{}}`

// TestLossyWrites runs each protocol many times, and loses another write each time: the
// response to the first write, the response to the second, and so on, and then the same with the
// requests. The result must be the same as without a loss.
func TestLossyWrites(t *testing.T) {
	for _, p := range protocols {
		t.Run(p.name, func(t *testing.T) {
			for n, lost := 0, true; lost; n++ {
				lost = false
				for _, side := range []string{"reply", "request"} {
					t.Run(side, func(t *testing.T) {
						f := newFixture(t)
						f.ok(f.admin.Cluster.EnsurePaths(f.ctx))
						run := func(f *fixture) { p.run(f) }
						if p.asController != nil {
							claim := f.elected()
							if p.setup != nil {
								p.setup(f, claim)
							}
							run = func(f *fixture) { p.asController(f, claim) }
						}
						rule, came := zkmetatest.Nth(n)
						if side == "reply" {
							f.relay.LoseResponse(rule)
						} else {
							f.relay.LoseRequest(rule)
						}
						run(f)
						lost = lost || came()
					})
				}
				if t.Failed() {
					t.Fatalf("the test failed with write %d lost", n)
				}
				if n == 0 && !lost {
					t.Fatal("no write was sent")
				}
			}
		})
	}
}

// protocols are the protocols that TestLossyWrites runs. Each checks its own result.
var protocols = []struct {
	name         string
	setup        func(*fixture, Claim)
	run          func(*fixture)
	asController func(*fixture, Claim)
}{
	{name: "EnsurePaths", run: func(f *fixture) {
		for _, path := range PersistentPaths() {
			f.ok(f.admin.ensureGone(f.ctx, path))
		}
		f.ok(f.c.Cluster.EnsurePaths(f.ctx))
		for _, path := range PersistentPaths() {
			if r := f.node(path); r.Data != nil || r.Stat.Version != 0 {
				f.Errorf("%s has data %#v with version %d, want null with version 0", path, r.Data, r.Stat.Version)
			}
		}
	}},
	{name: "ClusterID", run: func(f *fixture) {
		if id, err := f.c.Cluster.ID(f.ctx, false); id != "" || err != nil {
			f.Errorf("cluster id before there is one: %q, error %v; want none", id, err)
		}
		id, err := f.c.Cluster.ID(f.ctx, true)
		f.ok(err)
		f.holds(ClusterIDPath, `{"version":"1","id":"`+id+`"}`, 0)
		if again, err := f.admin.Cluster.ID(f.ctx, true); again != id || err != nil || len(id) != 22 {
			f.Errorf("cluster id %q, error %v; want %q with 22 characters again", again, err, id)
		}
	}},
	{name: "BrokerSequenceID", run: func(f *fixture) {
		first, err := f.c.Brokers.NextSequenceID(f.ctx)
		f.ok(err)
		second, err := f.admin.Brokers.NextSequenceID(f.ctx)
		f.ok(err)
		if first < 1 || first > 2 || second <= first {
			f.Errorf("generated broker ids %d and %d, want 1 or 2, and then a larger one", first, second)
		}
		if r := f.node(BrokerSequencePath); r.Data == nil {
			f.Error("the node of broker ids has null, want empty data as in Kafka")
		}
	}},
	{name: "SetConsumerOffsets", run: func(f *fixture) {
		list := []ConsumerOffset{{TopicPartition: tp("t", 0), Offset: 5}, {TopicPartition: tp("t", 1), Offset: -1}, {TopicPartition: tp("t", 0), Offset: 7}}
		f.c.Offsets.SetConsumerOffsets(f.ctx, "g", list)
		for _, o := range list {
			f.ok(o.Err)
		}
		if at := string(f.node("/consumers/g/offsets/t/0").Data) + " " + string(f.node("/consumers/g/offsets/t/1").Data); at != "7 -1" {
			f.Errorf("committed offsets %s, want 7 -1", at)
		}
	}},
	{name: "RegisterBroker", run: func(f *fixture) {
		epoch, err := f.c.Brokers.Register(f.ctx, f.id(), broker(7))
		f.ok(err)
		r := f.holds("/brokers/ids/7", brokerJSON, 1)
		if r.Stat.Czxid != epoch || r.Stat.EphemeralOwner != int64(f.id()) {
			f.Errorf("broker epoch %d, node %+v; want its czxid as the epoch and this session as the owner", epoch, r.Stat)
		}
	}},
	{name: "ClaimController", run: func(f *fixture) {
		f.candidate(7)
		claim, won, err := f.c.Election.Claim(f.ctx, f.id(), 7)
		f.ok(err)
		r := f.node(ControllerEpochPath)
		if !won || claim != (Claim{f.id(), 7, 1, 1}) || string(r.Data) != "1" || r.Stat.Version != 1 {
			f.Errorf("won %v with claim %+v, controller epoch %s with version %d; want epoch 1 with version 1", won, claim, r.Data, r.Stat.Version)
		}
		if r := f.node(ControllerPath); r.Stat.EphemeralOwner != int64(f.id()) {
			f.Errorf("session %v owns the controller's node, want %v", session.ID(r.Stat.EphemeralOwner), f.id())
		}
		if _, won, err := f.admin.Election.Claim(f.ctx, f.admin.Session().SessionID(), 8); won || err != nil {
			f.Errorf("another broker's claim: won %v, error %v; want it to lose", won, err)
		}
	}},
	{name: "ResignController", asController: func(f *fixture, claim Claim) {
		f.ok(f.c.Fenced(claim).Resign(f.ctx))
		f.absent(ControllerPath)
		f.holds(ControllerEpochPath, "1", 1)
	}},
	{name: "SetFeature", run: func(f *fixture) {
		_, err := f.c.Cluster.SetFeature(f.ctx, Feature{Version: 2, Enabled: true})
		f.ok(err)
		zkVersion, err := f.c.Cluster.SetFeature(f.ctx, Feature{Version: 2, Enabled: true})
		f.ok(err)
		f.holds(FeaturePath, `{"version":2,"status":1,"features":{}}`, zkVersion)
	}},
	{name: "NextProducerIDBlock", run: func(f *fixture) {
		first, err := f.c.Cluster.NextProducerIDBlock(f.ctx, 1)
		f.ok(err)
		second, err := f.c.Cluster.NextProducerIDBlock(f.ctx, 2)
		f.ok(err)
		if first.Last-first.First != 999 || second.Last-second.First != 999 || second.First <= first.Last || second.Last > 2999 || second.BrokerID != 2 {
			f.Errorf("blocks of producer ids %+v and %+v, want two of 1000 ids, the second for broker 2", first, second)
		}
	}},
	{name: "CreateTopic", asController: func(f *fixture, _ Claim) {
		topic := NewTopicAssignment(testID, [][]int32{{1, 2}})
		f.ok(f.c.Topics.Create(f.ctx, "t", topic, map[string]string{"retention.ms": "1"}))
		f.holds("/brokers/topics/t", `{"version":3,"topic_id":"AQIDAAAAAAAAAAAAAAAAAA","partitions":{"0":[1,2]},"adding_replicas":{},"removing_replicas":{}}`, 0)
		if r := f.node("/config/topics/t"); string(r.Data) != `{"version":1,"config":{"retention.ms":"1"}}` {
			f.Errorf("configuration %s, want retention.ms=1", r.Data)
		}
	}},
	{name: "UpdateTopic", setup: createTopic, asController: func(f *fixture, _ Claim) {
		f.ok(f.c.Topics.Update(f.ctx, "t", func(a *TopicAssignment) error {
			a.Partitions[3] = ReplicaAssignment{Replicas: []int32{2}}
			return nil
		}))
		f.holds("/brokers/topics/t", `{"version":3,"topic_id":"AQIDAAAAAAAAAAAAAAAAAA","partitions":{"0":[1],"1":[1],"2":[1],"3":[2]},"adding_replicas":{},"removing_replicas":{}}`, 1)
	}},
	{name: "SetTopicAssignment", setup: createTopic, asController: func(f *fixture, claim Claim) {
		f.ok(f.c.Fenced(claim).SetTopicAssignment(f.ctx, "t", NewTopicAssignment(testID, [][]int32{{2}})))
		if r := f.node("/brokers/topics/t"); string(r.Data) != `{"version":3,"topic_id":"AQIDAAAAAAAAAAAAAAAAAA","partitions":{"0":[2]},"adding_replicas":{},"removing_replicas":{}}` {
			f.Errorf("the topic's node has %s, want topic id and one partition on broker 2", r.Data)
		}
	}},
	{name: "CreatePartitionStates", setup: createTopic, asController: func(f *fixture, claim Claim) {
		results, err := f.c.Fenced(claim).CreatePartitionStates(f.ctx, []PartitionEntry{
			{TopicPartition: tp("t", 0), State: state(claim, 1, 1)}, {TopicPartition: tp("t", 1), State: state(claim, 2, 2, 1)}, {TopicPartition: tp("t", 2), State: state(claim, 1, 1)},
		})
		f.ok(err)
		for _, r := range results {
			if r.Err != nil || r.ZkVersion != 0 {
				f.Errorf("%v: version %d, error %v; want version 0", r.TopicPartition, r.ZkVersion, r.Err)
			}
		}
		f.holds("/brokers/topics/t/partitions/1/state", `{"version":1,"leader":2,"leader_epoch":0,"isr":[2,1],"controller_epoch":1}`, 0)
		if r := f.node("/brokers/topics/t/partitions/1"); r.Data != nil {
			f.Errorf("the partition's node has data %q, want null", r.Data)
		}
	}},
	{name: "UpdatePartitionStates", setup: createStates, asController: func(f *fixture, claim Claim) {
		results, err := f.c.Fenced(claim).UpdatePartitionStates(f.ctx, []PartitionEntry{
			{TopicPartition: tp("t", 0), State: state(claim, 2, 2)}, {TopicPartition: tp("t", 1), State: state(claim, NoLeader)},
		})
		f.ok(err)
		for _, r := range results {
			if r.Err != nil || r.ZkVersion != 1 {
				f.Errorf("%v: version %d, error %v; want version 1", r.TopicPartition, r.ZkVersion, r.Err)
			}
		}
		f.holds("/brokers/topics/t/partitions/0/state", `{"version":1,"leader":2,"leader_epoch":0,"isr":[2],"controller_epoch":1}`, 1)
		f.holds("/brokers/topics/t/partitions/1/state", `{"version":1,"leader":-1,"leader_epoch":0,"isr":[],"controller_epoch":1}`, 1)
	}},
	{name: "FinishTopicDeletion", setup: func(f *fixture, claim Claim) {
		createStates(f, claim)
		f.ok(f.admin.Topics.RequestDeletion(f.ctx, "t"))
	}, asController: func(f *fixture, claim Claim) {
		f.ok(f.c.Fenced(claim).FinishTopicDeletion(f.ctx, "t"))
		for _, path := range []string{"/brokers/topics/t", "/config/topics/t", "/admin/delete_topics/t"} {
			f.absent(path)
		}
		f.ok(f.c.Fenced(claim).FinishTopicDeletion(f.ctx, "t"))
	}},
	{name: "RequestTopicDeletion", setup: createTopic, asController: func(f *fixture, claim Claim) {
		f.ok(f.c.Topics.RequestDeletion(f.ctx, "t"))
		if r := f.node("/admin/delete_topics/t"); string(r.Data) != `{"version":1,"checked":true}` {
			f.Errorf("the deletion request has data %q, want the mark of a checked request", r.Data)
		}
		topics, err := f.c.Topics.DeletionRequests(f.ctx, nil)
		if err != nil || len(topics) != 1 || topics[0] != "t" {
			f.Errorf("deletion requests %v, error %v; want t", topics, err)
		}
		f.ok(f.c.Fenced(claim).DropDeletionRequests(f.ctx, topics))
		f.absent("/admin/delete_topics/t")
	}},
	{name: "SetConfig", asController: func(f *fixture, _ Claim) {
		f.ok(f.c.Configs.Set(f.ctx, UserConfig("a b").WithClient("c"), map[string]string{"x": "1"}))
		f.ok(f.c.Configs.Set(f.ctx, UserConfig("a b").WithClient("c"), map[string]string{"x": "2"}))
		if r := f.node("/config/users/a%20b/clients/c"); string(r.Data) != `{"version":1,"config":{"x":"2"}}` {
			f.Errorf("configuration %s, want x=2", r.Data)
		}
		if r := f.node("/config/users/a%20b/clients"); r.Data != nil {
			f.Errorf("an intermediate node has data %q, want null", r.Data)
		}
	}},
	{name: "UpdateConfig", asController: func(f *fixture, _ Claim) {
		add := func(name string) func(map[string]string) error {
			return func(values map[string]string) error { values[name] = "1"; return nil }
		}
		f.ok(f.c.Configs.Update(f.ctx, BrokerConfig(1), add("a")))
		f.ok(f.c.Configs.Update(f.ctx, BrokerConfig(1), add("b")))
		f.holds("/config/brokers/1", `{"version":1,"config":{"a":"1","b":"1"}}`, 1)
		f.ok(f.c.Configs.Update(f.ctx, BrokerConfig(1), add("b"))) // changes nothing, but is written
		f.holds("/config/brokers/1", `{"version":1,"config":{"a":"1","b":"1"}}`, 2)
	}},
	{name: "NotifyConfigChange", run: func(f *fixture) {
		f.ok(f.c.Configs.Notify(f.ctx, TopicConfig("t")))
		found, err := f.admin.Configs.Changes().Next(f.ctx, nil)
		if changed, malformed := ChangedConfigs(found.Notifications); err != nil || len(malformed) != 0 || len(changed) != 1 || changed[0] != TopicConfig("t") {
			f.Errorf("changed configurations %v, malformed %v, error %v; want topic t", changed, malformed, err)
		}
	}},
	{name: "EditACLs", run: func(f *fixture) {
		f.ok(f.c.ACLs.EnsurePaths(f.ctx))
		p := acl.Pattern{Type: acl.TransactionalID, Kind: acl.Prefixed, Name: "t"}
		a, b := acl.Entry{Principal: acl.Everyone, Host: acl.Any, Operation: acl.Write, Permission: acl.Allow}, acl.Entry{Principal: protocol.User("b"), Host: "h", Operation: acl.All, Permission: acl.Deny}
		edit := func(entries ...acl.Entry) {
			f.Helper()
			got := f.c.ACLs.Edit(f.ctx, []ACLEdit{{Pattern: p, Edit: func([]acl.Entry) []acl.Entry { return entries }}})[0]
			if got.Err != nil || !slices.Equal(got.Entries, entries) {
				f.Errorf("ACLs %v, %v, want %v", got.Entries, got.Err, entries)
			}
		}
		edit(a)
		edit(a, b)
		edit(a, b) // no change, so no notification
		all, err := f.admin.ACLs.All(f.ctx, acl.Prefixed)
		f.ok(err)
		if len(all) != 1 || all[0].Pattern != p || !slices.Equal(all[0].Entries, []acl.Entry{a, b}) {
			f.Errorf("ACLs %+v", all)
		}
		edit()
		f.absent(aclPath(p))
		names, err := f.admin.tree.children(f.ctx, prefixedACLChanges.Path, nil)
		f.ok(err)
		if len(names) != 3 {
			f.Errorf("%d notifications of 3 changes", len(names))
		}
		f.holds(prefixedACLChanges.Path+"/acl_changes_0000000000", `{"version":1,"resourceType":"TRANSACTIONAL_ID","name":"t","patternType":"PREFIXED"}`, 0)
	}},
	{name: "LogDirEvents", asController: func(f *fixture, claim Claim) {
		f.ok(f.c.Brokers.NotifyLogDirFailure(f.ctx, 3))
		brokers, names, err := f.admin.Requests.LogDirEvents(f.ctx, nil)
		if err != nil || len(brokers) != 1 || brokers[0] != 3 {
			f.Errorf("log directory events of brokers %v, error %v; want 3", brokers, err)
		}
		f.holds(LogDirEventsPath+"/log_dir_event_0000000000", `{"version":1,"broker":3,"event":1}`, 0)
		f.ok(f.c.Fenced(claim).DeleteLogDirEvents(f.ctx, names))
		if _, names, err := f.admin.Requests.LogDirEvents(f.ctx, nil); err != nil || len(names) != 0 {
			f.Errorf("after their deletion there are events %v, error %v; want none", names, err)
		}
	}},
	{name: "EditTopics", setup: createTopic, asController: func(f *fixture, claim Claim) {
		calls := 0
		results, err := f.c.Fenced(claim).EditTopics(f.ctx, []TopicEntry{{Name: "t"}, {Name: "missing"}}, func(name string, a *TopicAssignment) bool {
			if calls++; calls == 1 {
				// A tool adds a partition at the same time.
				f.ok(f.admin.Topics.Update(f.ctx, name, func(a *TopicAssignment) error {
					a.Partitions[3] = ReplicaAssignment{Replicas: []int32{3}}
					return nil
				}))
			}
			next := a.Partitions[0].ReassignTo([]int32{2})
			if a.Partitions[0].Equal(next) {
				return false
			}
			a.Partitions[0] = next
			return true
		})
		f.ok(err)
		if results[0].Err != nil || !errors.Is(results[1].Err, kerr.UnknownTopicOrPartition) {
			f.Errorf("errors %v and %v, want none and an unknown topic", results[0].Err, results[1].Err)
		}
		found, err := f.admin.Topics.Assignments(f.ctx, []string{"t"}, nil)
		f.ok(err)
		if p := found[0].Partitions; len(p) != 4 || !p[0].Equal(ReplicaAssignment{Replicas: []int32{2, 1}, Adding: []int32{2}, Removing: []int32{1}}) {
			f.Errorf("partitions %v, want four, and 0 moves from 1 to 2", p)
		}
		// The client knows the assignment, and need not read it.
		results, err = f.c.Fenced(claim).EditTopics(f.ctx, found, func(_ string, a *TopicAssignment) bool {
			a.Partitions[0] = ReplicaAssignment{Replicas: []int32{2}}
			return true
		})
		f.ok(err)
		again, err := f.admin.Topics.ChangedAssignments(f.ctx, []string{"t"}, func(string) int64 { return results[0].Mzxid }, nil)
		f.ok(err)
		if results[0].Mzxid != 0 && !again[0].Unchanged {
			f.Errorf("the assignment of %+v has changed: %+v", results[0], again[0])
		}
	}},
	{name: "SetReassignment", asController: func(f *fixture, claim Claim) {
		data, err := EncodeReassignment(map[protocol.TopicPartition][]int32{tp("t", 0): {1}, tp("t", 1): {2}})
		f.ok(err)
		f.put(ReassignPartitionsPath, data)
		targets, ok, err := f.c.Requests.Reassignment(f.ctx, nil)
		if err != nil || !ok || len(targets) != 2 {
			f.Errorf("reassignments %v, exist %v, error %v; want two", targets, ok, err)
		}
		delete(targets, tp("t", 0))
		written, err := f.c.Fenced(claim).SetReassignment(f.ctx, targets)
		f.ok(err)
		if targets, unchanged, ok, err := f.c.Requests.ChangedReassignment(f.ctx, written, nil); targets != nil || !unchanged || !ok || err != nil {
			f.Errorf("after its own write: reassignments %v, unchanged %v, exist %v, error %v; want an unchanged request", targets, unchanged, ok, err)
		}
		if r := f.node(ReassignPartitionsPath); string(r.Data) != `{"version":1,"partitions":[{"topic":"t","partition":1,"replicas":[2]}]}` {
			f.Errorf("remaining reassignments %s, want partition 1 on broker 2", r.Data)
		}
		_, err = f.c.Fenced(claim).SetReassignment(f.ctx, nil)
		f.ok(err)
		f.absent(ReassignPartitionsPath)
	}},
}

// ensureGone deletes a node and all nodes below it.
func (c *Client) ensureGone(ctx context.Context, path string) error {
	names, err := c.tree.children(ctx, path, nil)
	for _, name := range names {
		if err == nil {
			err = c.ensureGone(ctx, path+"/"+name)
		}
	}
	if err != nil {
		return err
	}
	if _, err := c.tree.doOne(ctx, session.Delete(path, session.AnyVersion)); !errors.Is(err, session.ErrNoNode) {
		return err
	}
	return nil
}

func createTopic(f *fixture, _ Claim) {
	f.ok(f.admin.Topics.Create(f.ctx, "t", NewTopicAssignment(testID, [][]int32{{1}, {1}, {1}}), nil))
}

func createStates(f *fixture, claim Claim) {
	createTopic(f, claim)
	// The client under test must write it, because the claim is its own.
	_, err := f.c.Fenced(claim).CreatePartitionStates(f.ctx, []PartitionEntry{
		{TopicPartition: tp("t", 0), State: state(claim, 1, 1)}, {TopicPartition: tp("t", 1), State: state(claim, 1, 1)}, {TopicPartition: tp("t", 2), State: state(claim, 1, 1)},
	})
	f.ok(err)
}

// The caller must see another client's change, even if that change leaves EditTopics nothing to write.
func TestEditTopicsDoesNotHideOtherWrites(t *testing.T) {
	f := newFixture(t)
	claim := f.elected()
	createTopic(f, claim)
	known, err := f.admin.Topics.Assignments(f.ctx, []string{"t"}, nil)
	f.ok(err)
	moved := ReplicaAssignment{Replicas: []int32{2}}
	f.ok(f.admin.Topics.Update(f.ctx, "t", func(a *TopicAssignment) error {
		a.Partitions[0] = moved
		a.Partitions[3] = moved
		return nil
	}))
	results, err := f.c.Fenced(claim).EditTopics(f.ctx, known, func(_ string, a *TopicAssignment) bool {
		changed := !a.Partitions[0].Equal(moved)
		a.Partitions[0] = moved
		return changed
	})
	f.ok(err)
	if results[0].Err != nil || results[0].Mzxid != 0 {
		t.Errorf("Mzxid %d, error %v; want 0 and none", results[0].Mzxid, results[0].Err)
	}
}
