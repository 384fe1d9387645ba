package group

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// consumerWorld is the broker around consumer groups and streams groups. They assign without a delay and without an interval.
type consumerWorld struct {
	view     *cluster.View
	broker   *groupconfig.Broker
	settings groupconfig.Settings
	levels   map[string]int16
	created  int // topics
}

func newConsumerWorld() *consumerWorld {
	w := &consumerWorld{view: cluster.NewView(), broker: groupconfig.DefaultBroker(), levels: map[string]int16{feature.Group: 1, feature.Streams: 1}}
	w.settings = w.broker.Defaults
	w.settings.Consumer.AssignmentInterval = 0
	w.settings.Streams.AssignmentInterval, w.settings.Streams.InitialRebalanceDelay = 0, 0
	w.setTopic(protocol.ConsumerOffsetsTopic, 2)
	return w
}

func (w *consumerWorld) environment() *Environment {
	return &Environment{
		Cluster: func() *cluster.Snapshot { return w.view.Snapshot() }, Broker: w.broker, Group: groupconfig.Fixed(&w.settings),
		Features: func() feature.Finalized { return feature.Finalized{Levels: w.levels} },
	}
}

// setTopic creates a topic or adds partitions. With 0 partitions it deletes the topic.
func (w *consumerWorld) setTopic(name string, partitions int) coordinator.MetadataChange {
	w.created++
	u := cluster.TopicUpdate{Name: name}
	wire.PutInt32(u.ID[12:], int32(w.created))
	change, leader := coordinator.MetadataChange{Created: []string{name}}, int32(1)
	if old, exists := w.view.Snapshot().Topic(name); exists {
		if u.ID = old.ID; partitions == 0 {
			partitions, leader, change.Created = len(old.Partitions), cluster.LeaderDuringDelete, nil
		}
	}
	for i := range partitions {
		u.Partitions = append(u.Partitions, cluster.Partition{ID: int32(i), Leader: leader})
	}
	change.Deleted = w.view.Apply(cluster.Update{Topics: []cluster.TopicUpdate{u}})
	return change
}

// text writes partitions as "a0 a1 b0".
func (w *consumerWorld) text(list []TopicPartitions) string {
	var texts []string
	for _, t := range list {
		name := "?"
		if topic, ok := w.view.Snapshot().TopicByID(t.ID); ok {
			name = topic.Name
		}
		for _, p := range t.Partitions {
			texts = append(texts, fmt.Sprint(name, p))
		}
	}
	return strings.Join(texts, " ")
}

// partitions reads what text writes, for topics of one letter.
func (w *consumerWorld) partitions(text string) assignment {
	var list []memberPartition
	for _, f := range strings.Fields(text) {
		topic, _ := w.view.Snapshot().Topic(f[:1])
		list = append(list, memberPartition{id: partitionID{topic.ID, int32(f[1] - '0')}})
	}
	return sortedAssignment(list)
}

// classicMetadata returns a subscription of version 3 to topic a.
func (w *consumerWorld) classicMetadata(owned assignment) []byte {
	b := wire.AppendInt32(wire.AppendString(wire.AppendInt32(wire.AppendInt16(nil, 3), 1), "a", false), -1)
	embedded := w.classicAssignment(owned)
	return wire.AppendInt16(wire.AppendInt32(append(b, embedded[2:len(embedded)-4]...), -1), -1)
}

func (w *consumerWorld) classicAssignment(a assignment) []byte {
	m := consumerMember{memberProfile: memberProfile{classic: &classicProfile{protocols: []Protocol{{Metadata: []byte{0, 3}}}}}}
	m.assigned = a
	return m.classicAssignment(w.view.Snapshot())
}

// consumerLab runs the state machine of group g without a runtime. Unless manual is set, each step is
// followed by its writes and its background work.
type consumerLab struct {
	*consumerWorld
	t      testing.TB
	now    time.Time
	limits Limits
	room   int
	g      *group
	c      *Coordinator // only runs actions
	lines  coordinatortest.Lines

	manual  bool
	writes  []coordinator.Write
	work    []backgroundWork
	records []coordinator.Record
	batches []string // the versions of the keys in each batch; a tombstone has a minus
	noRoom  bool
}

func newConsumerLab(t testing.TB) *consumerLab {
	l := &consumerLab{consumerWorld: newConsumerWorld(), t: t, now: epoch, limits: settingsForTests().Limits, room: math.MaxInt32}
	l.limits.Env, l.limits.InitialRebalanceDelay = l.environment(), 0
	l.c = &Coordinator{settings: Settings{Limits: l.limits}, rebalances: rebalanceLog{logger: l.lines.Logger()}, matching: budget.NewSlots(1)}
	l.g = newGroup("g", &l.limits)
	l.setTopic("a", 4)
	l.setTopic("b", 2)
	return l
}

func (l *consumerLab) step(f func(fx *effects)) {
	var fx effects
	l.g.SetRoom(coordinator.Usage{Bytes: l.room - int(l.g.size())})
	f(&fx)
	l.writes, l.noRoom = append(l.writes, fx.Writes...), l.noRoom || fx.NoRoom
	for _, a := range fx.Actions {
		if b, ok := a.(backgroundAction); ok {
			l.work = append(l.work, b.work)
		} else {
			a.run(l.c, &groupEntry{Key: "g"})
		}
	}
	if l.g.dead && len(l.writes) == 0 {
		l.g = newGroup("g", &l.limits)
	}
	if !l.manual {
		l.settle()
	}
}

func (l *consumerLab) settle() {
	for len(l.writes)+len(l.work) > 0 {
		if len(l.writes) > 0 {
			l.finishWrite(true, nil)
		} else {
			l.finishWork()
		}
	}
}

// finishWrite ends the oldest write with err. It may be in the log in spite of an error.
func (l *consumerLab) finishWrite(appended bool, err error) {
	w := l.writes[0]
	if l.writes = l.writes[1:]; appended {
		l.append(w)
	}
	l.step(func(fx *effects) { l.g.Written(l.now, w, int64(len(l.batches)), err, fx) })
}

// finishWriteSomehow ends the oldest write. A few fail, and half of those are in the log anyway.
func (l *consumerLab) finishWriteSomehow(random *rand.Rand) {
	switch {
	case random.IntN(12) > 0 || l.writes[0].Kind().Unacknowledged:
		l.finishWrite(true, nil)
	case random.IntN(2) == 0:
		l.finishWrite(true, kerr.RequestTimedOut)
	default:
		l.finishWrite(false, kerr.NotEnoughReplicas)
	}
}

func (l *consumerLab) append(w coordinator.Write) {
	var versions []string
	for r, err := range encodeWrite(w, 0).Records(math.MaxInt32) {
		if err != nil {
			l.t.Fatal(err)
		}
		l.records = append(l.records, coordinator.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value), BatchOffset: int64(len(l.batches) + 1)})
		version := wire.Int16(r.Key)
		if r.Value == nil {
			version = -version
		}
		versions = append(versions, fmt.Sprint(version))
	}
	l.batches = append(l.batches, strings.Join(versions, " "))
}

func (l *consumerLab) finishWork() {
	w := l.work[0]
	l.work = l.work[1:]
	w.compute(context.Background(), l.c)
	l.step(func(fx *effects) { w.finish(l.g, l.now, fx) })
}

// wait lets time pass, with a tick at each deadline.
func (l *consumerLab) wait(d time.Duration) {
	end := l.now.Add(d)
	for due := l.g.NextTick(); deadlinePassed(due, end); due = l.g.NextTick() {
		if due.After(l.now) {
			l.now = due
		}
		l.step(func(fx *effects) { l.g.Tick(l.now, fx) })
	}
	l.now = end
}

func (l *consumerLab) changeTopic(name string, partitions int) {
	step := l.c.announceTopicChange(l.setTopic(name, partitions))
	l.step(func(fx *effects) { step(l.g, l.now, fx) })
}

// compacted returns the newest record of each key, without tombstones.
func compacted(records []coordinator.Record) (kept []coordinator.Record) {
	seen := map[string]bool{}
	for _, r := range slices.Backward(records) {
		if !seen[string(r.Key)] && r.Value != nil {
			kept = append(kept, r)
		}
		seen[string(r.Key)] = true
	}
	slices.Reverse(kept)
	return kept
}

func (l *consumerLab) load(records []coordinator.Record) *group {
	loader := newLoader(&l.limits)
	for _, r := range records {
		if err := loader.Add(r); err != nil {
			l.t.Fatal(err)
		}
	}
	if g := loader.Finish(l.now)["g"]; g != nil {
		return g
	}
	return newGroup("g", &l.limits)
}

// failOver moves the group to a coordinator that has only the log.
func (l *consumerLab) failOver() {
	l.writes, l.work = nil, nil
	l.step(func(fx *effects) { l.g.Resign(l.now, fx) })
	l.g = l.load(l.records)
	l.step(func(fx *effects) { l.g.Loaded(l.now, fx) })
}

func (l *consumerLab) consumers() *consumerMembership {
	l.t.Helper()
	c, ok := l.g.membership.(*consumerMembership)
	if !ok {
		l.t.Fatalf("the membership is %T", l.g.membership)
	}
	return c
}

// stored describes all that the log must have of a consumer group.
func (c *consumerMembership) stored() string {
	var b strings.Builder
	fmt.Fprintln(&b, c.epoch, c.members.targetEpoch, c.topicsHash, c.assignedMS, c.state())
	for _, m := range c.members.sorted() {
		p := m.memberProfile
		p.classic = nil
		fmt.Fprintln(&b, m.id, p, m.classic, m.target, m.memberProgress)
	}
	for _, text := range slices.Sorted(maps.Keys(c.subscriptions.patterns)) {
		fmt.Fprintln(&b, *c.subscriptions.patterns[text])
	}
	return b.String()
}

// joining returns the first request of a member.
func joining(id string, topics ...string) ConsumerHeartbeatRequest {
	return ConsumerHeartbeatRequest{
		Group: "g", MemberID: id, RebalanceTimeoutMS: 60_000, Topics: topics, Owned: []TopicPartitions{},
		Version: 1, ClientID: "c", ClientHost: "/h", Subject: acl.Unrestricted,
	}
}

// beating returns a request that says nothing new.
func beating(id string, epoch int32) ConsumerHeartbeatRequest {
	r := joining(id)
	r.Epoch, r.RebalanceTimeoutMS, r.Owned = epoch, -1, nil
	return r
}

func (l *consumerLab) owning(id string, epoch int32, owned string) ConsumerHeartbeatRequest {
	r := beating(id, epoch)
	r.Owned = byTopic(l.partitions(owned))
	return r
}

func (r ConsumerHeartbeatRequest) static(instance string) ConsumerHeartbeatRequest {
	r.InstanceID = &instance
	return r
}

func (r ConsumerHeartbeatRequest) matching(pattern string) ConsumerHeartbeatRequest {
	r.Pattern = &pattern
	return r
}

func (l *consumerLab) send(r ConsumerHeartbeatRequest, respond func(ConsumerHeartbeatResult)) {
	if r.Pattern != nil {
		r.patternErr = checkPattern(*r.Pattern)
	}
	l.step(func(fx *effects) {
		if result, now := l.g.consumerHeartbeat(l.now, &r, respond, fx); now {
			respond(result)
		}
	})
}

// ask sends a heartbeat. The text is "waits" until the response comes, and then the error, or the epoch
// and the assignment.
func (l *consumerLab) ask(r ConsumerHeartbeatRequest) *string {
	text := "waits"
	l.send(r, func(result ConsumerHeartbeatResult) {
		switch text = fmt.Sprint(result.Epoch); {
		case result.Err != nil:
			text = name(result.Err)
		case result.Assignment != nil:
			text += " [" + l.text(result.Assignment) + "]"
		}
	})
	return &text
}

func (l *consumerLab) expect(r ConsumerHeartbeatRequest, want string) {
	l.t.Helper()
	l.same("response to "+r.MemberID, *l.ask(r), want)
}

func (l *consumerLab) same(what string, got, want any) {
	l.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		l.t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

// wrote checks the batches from an index on.
func (l *consumerLab) wrote(from int, want ...string) {
	l.t.Helper()
	l.same("batches", strings.Join(l.batches[from:], ", "), strings.Join(want, ", "))
}

// pair makes a stable group at epoch 3, in which x has a0 a1, and y has a2 a3.
func (l *consumerLab) pair() {
	l.t.Helper()
	l.expect(joining("x", "a"), "2 [a0 a1 a2 a3]")
	l.expect(joining("y", "a"), "3 []")
	l.expect(beating("x", 2), "2 [a0 a1]")
	l.expect(l.owning("x", 2, "a0 a1"), "3")
	l.expect(beating("y", 3), "3 [a2 a3]")
}

func (l *consumerLab) classicJoin(id, newID string, instanceID *string, owned assignment, respond func(JoinResult)) {
	r := &JoinRequest{
		Group: "g", MemberID: id, InstanceID: instanceID, ClientID: "c", ClientHost: "/h", SessionTimeout: 45 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: "consumer", Protocols: []Protocol{{"sticky", l.classicMetadata(owned)}},
	}
	l.step(func(fx *effects) { l.g.join(l.now, r, newID, respond, fx) })
}

func (l *consumerLab) classicHeartbeat(id string, generation int32) (err error) {
	r := &HeartbeatRequest{MemberID: id, Generation: generation}
	l.step(func(fx *effects) {
		if c, ok := l.g.asConsumerGroup(); ok {
			err = c.heartbeat(l.now, r, l.g.freeMemory, fx)
		} else {
			err = l.g.heartbeat(l.now, r)
		}
	})
	return err
}

// commit commits an offset of a partition of topic a.
func (l *consumerLab) commit(id string, epoch, partition int32, change ...func(*Commit)) *Commit {
	c := &Commit{Group: "g", MemberID: id, Generation: epoch, Version: 9, done: func() {}}
	c.Offsets = []CommitOffset{{Topic: "a", Partition: partition, Offset: 7, LeaderEpoch: 3, Metadata: "m", CommitMS: NoTime, ExpireMS: NoExpiry}}
	for _, f := range change {
		f(c)
	}
	l.step(func(fx *effects) { l.g.commit(l.now, c, fx) })
	return c
}
