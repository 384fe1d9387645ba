package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func change(mutate ...func(*RoleChange)) RoleChange {
	c := RoleChange{Partition: t0, TopicID: tID, Leader: self, LeaderEpoch: 5, PartitionEpoch: 5, ControllerEpoch: 1, Replicas: []int32{1, 2}, ISR: []int32{1}, IsNew: true}
	for _, m := range mutate {
		m(&c)
	}
	return c
}

func epoch(e int32) func(*RoleChange)       { return func(c *RoleChange) { c.LeaderEpoch = e } }
func version(v int32) func(*RoleChange)     { return func(c *RoleChange) { c.PartitionEpoch = v } }
func leader(id int32) func(*RoleChange)     { return func(c *RoleChange) { c.Leader = id } }
func replicas(r ...int32) func(*RoleChange) { return func(c *RoleChange) { c.Replicas = r } }
func id(id protocol.TopicID) func(*RoleChange) {
	return func(c *RoleChange) { c.TopicID = id }
}

// TestReceiverRules applies a second change to a partition that this broker leads in epoch 5.
func TestReceiverRules(t *testing.T) {
	other := tID
	other[0], other[15] = 0xff, 0xff
	for _, c := range []struct {
		name   string
		change RoleChange
		err    error
		leads  bool
		epoch  int32
	}{
		{"newer epoch", change(epoch(6)), nil, true, 6},
		{"much newer epoch", change(epoch(60)), nil, true, 60},
		{"same epoch", change(version(6)), kerr.StaleControllerEpoch, true, 5},
		{"older epoch", change(epoch(4), version(9)), kerr.StaleControllerEpoch, true, 5},
		{"newer epoch, older state", change(epoch(6), version(4)), nil, true, 5},
		{"newer epoch, same state", change(epoch(6), version(5)), nil, true, 6},
		{"follower", change(epoch(6), leader(2)), nil, false, 6},
		{"follower of a broker that is not alive", change(epoch(6), leader(3)), nil, true, 5},
		{"follower of nobody", change(epoch(6), leader(-1)), nil, true, 5},
		{"not a replica", change(epoch(6), replicas(2, 3)), kerr.UnknownTopicOrPartition, true, 5},
		{"other topic id", change(epoch(6), id(other)), kerr.InconsistentTopicID, true, 5},
		{"no topic id", change(epoch(6), id(protocol.TopicID{})), nil, true, 6},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.apply(change())
			w.takeEvents()
			errs, err := w.replicas.Roles.Apply(t.Context(), 1, []RoleChange{c.change})
			if err != nil || len(errs) != 1 || !errors.Is(errs[0], c.err) {
				t.Fatalf("%v, %v; want %v", errs, err, c.err)
			}
			p, err := w.replicas.Partition(t0)
			if err != nil {
				t.Fatal(err)
			}
			if epoch, leads := p.Leads(); epoch != c.epoch || leads != c.leads {
				t.Errorf("leads %v in epoch %d, want %v in %d", leads, epoch, c.leads, c.epoch)
			}
			want := []RoleEvent{{Partition: t0, Role: Leader, Epoch: c.epoch}}
			if !c.leads {
				want[0].Role = Follower
			}
			if c.epoch == 5 {
				want = nil
			}
			if got := w.takeEvents(); !slices.Equal(got, want) {
				t.Errorf("events %+v, want %+v", got, want)
			}
		})
	}
}

func TestReceiverRulesOfUnknownPartition(t *testing.T) {
	for _, c := range []struct {
		name   string
		change RoleChange
		err    error
		lookup error
	}{
		{"not a replica", change(replicas(2, 3)), kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition},
		{"follower", change(leader(2)), nil, nil},
		{"follower of nobody", change(leader(-1)), nil, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			errs, err := w.replicas.Roles.Apply(t.Context(), 1, []RoleChange{c.change})
			if err != nil || !errors.Is(errs[0], c.err) {
				t.Fatalf("errors %v and %v, want %v for the partition", errs, err, c.err)
			}
			if _, err := w.replicas.Partition(t0); !errors.Is(err, c.lookup) {
				t.Errorf("Partition: error %v, want %v", err, c.lookup)
			}
			if _, here := w.store.Log(t0); here != (c.err == nil) {
				t.Errorf("the log exists %v, want %v", here, c.err == nil)
			}
		})
	}
}

// While the leader is unknown, the epoch is not stored, so that a request with the same epoch
// can follow.
func TestFollowerOfUnknownLeader(t *testing.T) {
	w := newWorld(t)
	w.apply(change(leader(3)))
	if events := w.takeEvents(); events != nil {
		t.Errorf("events %+v, want none", events)
	}
	w.view.Apply(cluster.Update{ControllerID: self, Brokers: []cluster.Broker{{ID: self}, {ID: 3}}})
	w.apply(change(leader(3)))
	p, _ := w.replicas.Partition(t0)
	if broker, epoch := p.Leader(); broker != 3 || epoch != 5 {
		t.Errorf("leader %d in epoch %d, want 3 in 5", broker, epoch)
	}
}

// An upgraded controller sends topic ids with a known leader epoch.
func TestTopicIDComesLater(t *testing.T) {
	w := newWorld(t)
	w.apply(change(id(protocol.TopicID{})))
	p, _ := w.replicas.Partition(t0)
	if !p.TopicID().IsZero() {
		t.Fatal(p.TopicID())
	}
	w.apply(change())
	if p.TopicID() != tID {
		t.Errorf("topic id %v, want %v", p.TopicID(), tID)
	}
	errs, _ := w.replicas.Roles.Apply(t.Context(), 1, []RoleChange{change()})
	if !errors.Is(errs[0], kerr.StaleControllerEpoch) {
		t.Errorf("the same request again: errors %v, want StaleControllerEpoch", errs)
	}
}

func TestControllerEpochs(t *testing.T) {
	w := newWorld(t)
	apply := func(epoch int32) error {
		_, err := w.replicas.Roles.Apply(t.Context(), epoch, nil)
		return err
	}
	stop := func(epoch int32) error {
		_, err := w.replicas.Roles.StopReplicas(t.Context(), epoch, nil)
		return err
	}
	for _, step := range []struct {
		do    func(int32) error
		epoch int32
		err   error
	}{
		{apply, 4, nil}, {apply, 4, nil}, {stop, 3, kerr.StaleControllerEpoch}, {stop, 6, nil},
		{w.replicas.Roles.ObserveController, 5, kerr.StaleControllerEpoch}, {w.replicas.Roles.ObserveController, 7, nil}, {apply, 6, kerr.StaleControllerEpoch},
	} {
		if err := step.do(step.epoch); !errors.Is(err, step.err) {
			t.Errorf("epoch %d: %v, want %v", step.epoch, err, step.err)
		}
	}
}

// The epoch begins at the end of the log, and is stored before any data.
func TestLeaderEpochBeginsAtTheLogsEnd(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 5)
	mustAppend(t, p, produce, batch(t, 1, 3))
	w.leads(t0, 7)
	for _, c := range []struct {
		asked, epoch int32
		end          int64
	}{{5, 5, 3}, {6, 5, 3}, {7, 7, 3}, {8, -1, -1}} {
		epoch, end, err := p.EndOffsetForEpoch(NoEpoch, c.asked, false)
		if epoch != c.epoch || end != c.end || err != nil {
			t.Errorf("epoch %d ends as %d at %d, %v; want %d at %d", c.asked, epoch, end, err, c.epoch, c.end)
		}
	}
}

// All partitions of a request get their roles, and each topic's configuration is read only
// once.
func TestManyRoles(t *testing.T) {
	w := newWorld(t)
	w.configure("t", func(c *config.Topic) { c.MaxMessageBytes = 777 })
	var changes []RoleChange
	for i := range int32(200) {
		changes = append(changes, change(func(c *RoleChange) { c.Partition.Partition = i }))
	}
	w.apply(changes...)
	n := 0
	for p := range w.replicas.All() {
		log, err := p.Log()
		if err != nil || log.Config().MaxMessageBytes != 777 {
			t.Errorf("%v: error %v, want max.message.bytes 777", p.TopicPartition(), err)
		}
		n++
	}
	if n != 200 || len(w.takeEvents()) != 200 || w.asked != 2 {
		t.Errorf("%d partitions, configurations read %d times; want 200, each with an event, and 2", n, w.asked)
	}
}

// The configuration changes after it was read for a new log and before the log exists.
func TestConfigChangedMeanwhile(t *testing.T) {
	w := newWorld(t)
	w.configure("t", func(c *config.Topic) { c.MaxMessageBytes = 1 })
	w.replicas.Roles.logs.readConfig = func(ctx context.Context, topic string) (*config.Topic, error) {
		cfg, err := w.topicConfig(ctx, topic)
		if w.asked == 1 {
			defer w.configure("t", func(c *config.Topic) { c.MaxMessageBytes = 2 }) // there is no log yet that gets it
		}
		return cfg, err
	}
	w.apply(change())
	if log, _ := w.store.Log(t0); log.Config().MaxMessageBytes != 2 {
		t.Errorf("max.message.bytes %d, want 2", log.Config().MaxMessageBytes)
	}
}

func TestUnreadableConfig(t *testing.T) {
	w := newWorld(t)
	broken := errors.New("no ZooKeeper")
	w.replicas.Roles.logs.readConfig = func(context.Context, string) (*config.Topic, error) { return nil, broken }
	errs, err := w.replicas.Roles.Apply(t.Context(), 1, []RoleChange{change()})
	if err != nil || !errors.Is(errs[0], broken) {
		t.Errorf("errors %v and %v, want %v for the partition", errs, err, broken)
	}
	w.replicas.Roles.logs.readConfig = w.topicConfig
	w.apply(change()) // the epoch was not used up
}

func TestCreationFailsWithTheDisk(t *testing.T) {
	w := newWorld(t)
	w.faults.Inject(vfstest.FailOp(vfstest.OpMkdir, "", errors.New("disk on fire")))
	errs, err := w.replicas.Roles.Apply(t.Context(), 1, []RoleChange{change()})
	w.faults.Inject(nil)
	if err != nil || !errors.Is(errs[0], kerr.KafkaStorageError) {
		t.Fatalf("errors %v and %v, want KafkaStorageError for the partition", errs, err)
	}
	if _, err := w.replicas.Partition(t0); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("Partition: error %v, want KafkaStorageError", err)
	}
	if errs, _ := w.replicas.Roles.Apply(t.Context(), 1, []RoleChange{change(epoch(9))}); !errors.Is(errs[0], kerr.KafkaStorageError) {
		t.Errorf("the next role: errors %v, want KafkaStorageError", errs)
	}
	if got, want := w.takeEvents(), []RoleEvent{{Partition: t0, Role: None, Epoch: -1, Cause: FailedDirectory}}; !slices.Equal(got, want) {
		t.Errorf("events %+v, want %+v", got, want)
	}
}

func TestPartitionLookup(t *testing.T) {
	w := newWorld(t)
	elsewhere := protocol.TopicPartition{Topic: "elsewhere", Partition: 0}
	w.view.Apply(cluster.Update{ControllerID: self, Brokers: []cluster.Broker{{ID: self}, {ID: 2}}, Topics: []cluster.TopicUpdate{
		{Name: "elsewhere", ID: protocol.TopicID{1}, Partitions: []cluster.Partition{{ID: 0, Leader: 2}}},
		{Name: "t", ID: tID, Partitions: []cluster.Partition{{ID: 0, Leader: 1}}},
	}})
	if _, err := w.replicas.Partition(elsewhere); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("partition on another broker: error %v, want NotLeaderForPartition", err)
	}
	if _, err := w.replicas.Partition(protocol.TopicPartition{Topic: "nowhere"}); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("unknown partition: error %v, want UnknownTopicOrPartition", err)
	}
	p := w.leads(t0, 1)
	if got, tp, err := w.replicas.ByTopicID(tID, 0); got != p || tp != t0 || err != nil {
		t.Errorf("by topic id: %v, error %v; want %v", tp, err, t0)
	}
	if _, _, err := w.replicas.ByTopicID(protocol.TopicID{9}, 0); !errors.Is(err, kerr.UnknownTopicID) {
		t.Errorf("unknown topic id: error %v, want UnknownTopicID", err)
	}
	if _, tp, err := w.replicas.ByTopicID(protocol.TopicID{1}, 0); tp != elsewhere || !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("by the id of a topic on another broker: %v, error %v; want %v and NotLeaderForPartition", tp, err, elsewhere)
	}
	w.view.Apply(cluster.Update{ControllerID: self, Topics: []cluster.TopicUpdate{
		{Name: "t", Partitions: []cluster.Partition{{ID: 0, Leader: cluster.LeaderDuringDelete}}},
	}})
	newID := protocol.TopicID{5}
	w.view.Apply(cluster.Update{ControllerID: self, Topics: []cluster.TopicUpdate{
		{Name: "t", ID: newID, Partitions: []cluster.Partition{{ID: 0, Leader: 1}}},
	}})
	if _, _, err := w.replicas.ByTopicID(newID, 0); !errors.Is(err, kerr.InconsistentTopicID) {
		t.Errorf("by the id of a topic that was created again: error %v, want InconsistentTopicID", err)
	}
	allocs := testing.AllocsPerRun(100, func() {
		if _, err := w.replicas.Partition(t0); err != nil {
			t.Fatal(err)
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations, want none", allocs)
	}
}

func TestNewRefuses(t *testing.T) {
	w := newWorld(t)
	for _, cfg := range []Config{{BrokerID: -1, TopicConfig: w.topicConfig}, {BrokerID: 1}} {
		if _, err := New(cfg, w.store, w.view); err == nil {
			t.Errorf("New accepted %+v", cfg)
		}
	}
}

// A subscriber that causes an event is not called again before it has returned.
func TestEventsInOrder(t *testing.T) {
	w := newWorld(t)
	var log []string
	depth := 0
	w.replicas.Subscribe(func(e RoleEvent) {
		depth++
		log = append(log, fmt.Sprintf("%d:%d/%d", depth, e.Role, e.Epoch))
		if e.Epoch == 5 {
			w.apply(change(epoch(6), leader(2)))
		}
		depth--
	})
	w.apply(change())
	if want := []string{"1:1/5", "1:2/6"}; !slices.Equal(log, want) {
		t.Errorf("%v, want %v", log, want)
	}
}
