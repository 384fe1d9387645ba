package controller

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// TestPendingUpdates replays testdata/pending_updates: updates for one broker, and the
// requests that result.
//
//	role P epoch=N [id=X] [new]   add LeaderAndIsr for partition P of topic id X
//	state P epoch=N [id=X]        add UpdateMetadata for a partition
//	gone P [id=X]                 add UpdateMetadata for a deleted partition
//	stop P [delete]               add StopReplica
//	brokers                       the live brokers have changed
//	take                          the content of the next request
//	lost                          the last request was not delivered
func TestPendingUpdates(t *testing.T) {
	var updates pendingUpdates
	var last updateBatch
	datadriven.RunTest(t, "testdata/pending_updates", func(t *testing.T, d *datadriven.TestData) string {
		for line := range strings.Lines(d.Cmd + " " + strings.Join(argTexts(d), " ") + "\n" + d.Input) {
			words := strings.Fields(line)
			if len(words) == 0 {
				continue
			}
			if out := updateStep(t, &updates, &last, words); out != "" {
				return out
			}
		}
		return ""
	})
}

func argTexts(d *datadriven.TestData) []string {
	var texts []string
	for _, arg := range d.CmdArgs {
		text := arg.Key
		if len(arg.Vals) > 0 {
			text += "=" + arg.Vals[0]
		}
		texts = append(texts, text)
	}
	return texts
}

func updateStep(t *testing.T, updates *pendingUpdates, last *updateBatch, words []string) string {
	u := &partitionUpdate{}
	if len(words) > 1 {
		u.TopicPartition, _ = protocol.ParseTopicPartitionDir(words[1])
	}
	for _, w := range words[min(2, len(words)):] {
		if text, ok := strings.CutPrefix(w, "id="); ok {
			u.topicID[0] = text[0]
		}
		fmt.Sscanf(w, "epoch=%d", &u.state.LeaderEpoch)
	}
	switch words[0] {
	case "role":
		updates.addRole(u, slices.Contains(words, "new"))
	case "state":
		updates.addState(u)
	case "gone":
		u.deleting = true
		updates.addState(u)
	case "stop":
		s := stop{leaderEpoch: 1, remove: slices.Contains(words, "delete")}
		if s.remove {
			s.leaderEpoch = deletionEpoch
		}
		updates.addStop(u.TopicPartition, s)
	case "brokers":
		updates.brokers = true
	case "take":
		*last = updates.take()
		return describeBatch(*last)
	case "lost":
		updates.putBack(*last)
	default:
		t.Fatalf("unknown command %q", words[0])
	}
	return ""
}

func describeBatch(b updateBatch) string {
	if b.kind == kindNone {
		return "nothing"
	}
	out := []string{requestName(b.kind)}
	for _, e := range b.roles {
		text := fmt.Sprintf("  role %v epoch=%d", e.key, e.value.state.LeaderEpoch)
		if e.value.isNew {
			text += " new"
		}
		out = append(out, text)
	}
	for _, u := range b.states {
		text := fmt.Sprintf("  state %v epoch=%d", u.TopicPartition, u.state.LeaderEpoch)
		if u.deleting {
			text = fmt.Sprintf("  gone %v", u.TopicPartition)
		}
		if id := u.topicID[0]; id != 0 {
			text += " id=" + string(rune(id))
		}
		out = append(out, text)
	}
	for _, e := range b.stops {
		out = append(out, fmt.Sprintf("  stop %v epoch=%d delete=%v", e.key, e.value.leaderEpoch, e.value.remove))
	}
	return strings.Join(out, "\n")
}

// TestUpdateBatches checks that many updates are delivered in order and in batches of
// limited size. LeaderAndIsr must precede UpdateMetadata, and UpdateMetadata must not split
// a topic.
func TestUpdateBatches(t *testing.T) {
	var updates pendingUpdates
	const large = 2*maxBatchPartitions + 7
	sizes := []int{300, 300, 300, 300, 1, large, 300, 300}
	for topic, size := range sizes {
		for i := range size {
			u := &partitionUpdate{TopicPartition: protocol.TopicPartition{Topic: fmt.Sprint(topic), Partition: int32(i)}, state: zkmeta.PartitionState{Leader: 1}}
			updates.addRole(u, true)
			updates.addState(u)
		}
	}
	var roles, states []protocol.TopicPartition
	for b := updates.take(); b.kind != kindNone; b = updates.take() {
		if len(b.roles) > maxBatchPartitions || len(b.states) > maxBatchPartitions && len(b.states) != large {
			t.Fatalf("%d roles and %d states in one request, want at most %d", len(b.roles), len(b.states), maxBatchPartitions)
		}
		for _, e := range b.roles {
			roles = append(roles, e.key)
		}
		count := map[string]int{}
		for _, u := range b.states {
			states = append(states, u.TopicPartition)
			count[u.Topic]++
		}
		for topic, n := range count {
			if i, _ := strconv.Atoi(topic); n != sizes[i] {
				t.Errorf("%d of %d partitions of topic %s in one request, want all", n, sizes[i], topic)
			}
		}
		if len(states) > len(roles) {
			t.Fatalf("%d states were sent before their roles, after %d roles", len(states), len(roles))
		}
	}
	if !slices.Equal(roles, states) || len(roles) != 4*300+1+large+2*300 {
		t.Errorf("%d roles, %d states; want %d of both in one order", len(roles), len(states), 4*300+1+large+2*300)
	}
}

// An election does not delay the states of other partitions of the topic.
func TestStatesOfKnownTopics(t *testing.T) {
	var updates pendingUpdates
	add := func(partition int32) {
		u := &partitionUpdate{TopicPartition: protocol.TopicPartition{Topic: "t", Partition: partition}}
		updates.addRole(u, false)
		updates.addState(u)
	}
	add(0)
	updates.take() // removes the role
	add(1)
	if b := updates.take(); b.kind != kindUpdateMetadata || len(b.states) != 1 || b.states[0].Partition != 0 {
		t.Errorf("got %+v, want the state of partition 0", b)
	}
}

// A partition is created while a LeaderAndIsr request is in flight. Its state must not be
// sent before its role. Otherwise clients would use a leader that does not know the
// partition yet.
func TestUpdateMetadataFollowsLeaderAndISR(t *testing.T) {
	var updates pendingUpdates
	add := func(topic string) {
		u := &partitionUpdate{TopicPartition: protocol.TopicPartition{Topic: topic}}
		updates.addRole(u, true)
		updates.addState(u)
	}
	expect := func(k requestKind, topic string) {
		t.Helper()
		b := updates.take()
		var got string
		if len(b.roles) == 1 {
			got = b.roles[0].key.Topic
		} else if len(b.states) == 1 {
			got = b.states[0].Topic
		}
		if b.kind != k || len(b.roles)+len(b.states) != 1 || got != topic {
			t.Errorf("got %d roles, %d states of kind %v (%s), want one of kind %v, %s", len(b.roles), len(b.states), b.kind, got, k, topic)
		}
	}
	add("a")
	expect(kindLeaderAndISR, "a")
	add("b")
	expect(kindUpdateMetadata, "a")
	expect(kindLeaderAndISR, "b")
	expect(kindUpdateMetadata, "b")
	if b := updates.take(); b.kind != kindNone {
		t.Errorf("unexpected updates: %+v", b)
	}
}

// A new controller first elects leaders, and then shrinks the ISRs. Clients learn the new leaders before
// the broker has received its roles for the second step, also if a request is lost.
func TestFullStatesFollowFullRoles(t *testing.T) {
	const partitions = 3 * maxBatchPartitions
	for _, lost := range []requestKind{kindNone, kindLeaderAndISR, kindUpdateMetadata} {
		t.Run(fmt.Sprint("lost kind ", lost), func(t *testing.T) {
			updates := pendingUpdates{fullLeaderAndISR: true}
			add := func(epoch int32) {
				for i := range partitions {
					u := &partitionUpdate{TopicPartition: protocol.TopicPartition{Topic: fmt.Sprint("t", i)}, state: zkmeta.PartitionState{LeaderEpoch: epoch}}
					updates.addRole(u, false)
					updates.addState(u)
				}
			}
			expect := func(kind requestKind) {
				t.Helper()
				b := updates.take()
				if kind == lost {
					updates.putBack(b)
					b = updates.take()
				}
				if n := len(b.roles) + len(b.states); b.kind != kind || n != partitions {
					t.Fatalf("got %s with %d partitions, want %s with %d", requestName(b.kind), n, requestName(kind), partitions)
				}
				if len(b.states) > 0 && b.states[0].state.LeaderEpoch != 1 {
					t.Fatalf("the states have leader epoch %d, but the roles had 1", b.states[0].state.LeaderEpoch)
				}
			}
			add(1)
			expect(kindLeaderAndISR)
			add(2)
			expect(kindUpdateMetadata)
			newer := 0
			for b := updates.take(); b.kind != kindNone; b = updates.take() {
				newer += len(b.states)
			}
			if newer != partitions {
				t.Errorf("%d newer states follow, want %d", newer, partitions)
			}
		})
	}
}

// A new topic does not wait until thousands of replicas have moved.
func TestNewPartitionsComeFirst(t *testing.T) {
	var updates pendingUpdates
	add := func(topic string, partitions int, epoch int32) {
		for i := range partitions {
			updates.addRole(&partitionUpdate{
				TopicPartition: protocol.TopicPartition{Topic: topic, Partition: int32(i)}, state: zkmeta.PartitionState{Leader: 1, LeaderEpoch: epoch},
			}, true)
		}
	}
	add("moving", 5*slowestPace, 3)
	updates.putBack(updates.take())
	add("new", 2, 0)
	add("deleted", 1, 0)
	updates.addStop(protocol.TopicPartition{Topic: "deleted"}, stop{remove: true, leaderEpoch: deletionEpoch})
	var order []string
	for b := updates.take(); b.kind != kindNone; b = updates.take() {
		if len(b.roles) > slowestPace {
			t.Errorf("%d roles in one request, want at most %d", len(b.roles), slowestPace)
		}
		for _, e := range b.roles {
			order = append(order, e.key.String())
		}
	}
	if len(order) != 5*slowestPace+2 || !slices.Equal(order[:4], []string{"new-0", "new-1", "moving-0", "moving-1"}) || updates.created.len() > 0 {
		t.Errorf("%d roles, the first ones are %v, and %d new partitions are left", len(order), order[:4], updates.created.len())
	}
}

// Clients wait for the state of a new topic. It does not wait for thousands of others, nor for a topic of which
// some replicas move.
func TestNewTopicsComeFirst(t *testing.T) {
	var updates pendingUpdates
	add := func(topic string, partitions int, epoch int32) {
		for i := range partitions {
			updates.addState(&partitionUpdate{
				TopicPartition: protocol.TopicPartition{Topic: topic, Partition: int32(i)}, state: zkmeta.PartitionState{Leader: 1, LeaderEpoch: epoch},
			})
		}
	}
	topics := func() []string {
		b := updates.take()
		if b.kind == kindLeaderAndISR {
			b = updates.take()
		}
		var all []string
		for _, u := range b.states {
			all = append(all, u.Topic)
		}
		return slices.Compact(all)
	}
	add("moving", 2, 3)
	updates.addRole(&partitionUpdate{TopicPartition: protocol.TopicPartition{Topic: "moving"}, state: zkmeta.PartitionState{LeaderEpoch: 3}}, false)
	updates.putBack(updates.take()) // the role waits
	add("others", 10, 3)
	add("new", 2, 0)
	updates.lastKind = kindLeaderAndISR // UpdateMetadata is next
	if got := topics(); !slices.Equal(got, []string{"new", "moving"}) {
		t.Errorf("first the states of %v, want new, and the partition of moving that does not wait", got)
	}
	// A topic stays together, whatever its partitions' leader epochs are.
	add("grows", 1, 2)
	add("grows", 2, 0)
	add("fails over", 2, 0)
	add("fails over", 1, 1)
	if n, others := updates.newTopics.len(), updates.states.len(); n != 1 || others != 3 {
		t.Errorf("%d new topics and %d others wait, want 1 and 3", n, others)
	}
	lost := updates.take()
	for lost.kind != kindUpdateMetadata {
		lost = updates.take()
	}
	add("fails over", 1, 2)
	updates.putBack(lost)
	again := map[string]int32{}
	for b := updates.take(); b.kind != kindNone; b = updates.take() {
		for _, u := range b.states {
			if _, twice := again[u.TopicPartition.String()]; twice {
				t.Errorf("%v is sent twice", u.TopicPartition)
			}
			again[u.TopicPartition.String()] = u.state.LeaderEpoch
		}
	}
	if len(again) != 2+10+2+2-1 || again["fails over-0"] != 2 {
		t.Errorf("%d states after a lost request, fails over-0 in epoch %d; want 15, and epoch 2", len(again), again["fails over-0"])
	}
}

// States that could not be delivered go first again, in the same order.
func TestLostStatesKeepTheirOrder(t *testing.T) {
	var updates pendingUpdates
	for _, epoch := range []int32{0, 3} {
		for i := range 10 {
			updates.addState(&partitionUpdate{TopicPartition: protocol.TopicPartition{Topic: fmt.Sprintf("%d-%d", epoch, i)}, state: zkmeta.PartitionState{LeaderEpoch: epoch}})
		}
	}
	lost := updates.take()
	want := slices.Clone(lost.states)
	updates.putBack(lost)
	if got := updates.take().states; len(want) != 20 || !slices.Equal(got, want) {
		t.Errorf("%d states, then %d in another order", len(want), len(got))
	}
}
