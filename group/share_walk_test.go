package group

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/internal/testkit/randomwalk"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/state"
)

// walkingWorker is a member as its client sees it.
type walkingWorker struct {
	id       string
	topics   []string
	epoch    int32
	resend   bool // the next heartbeat has the topics
	assigned []ShareTopic
	result   <-chan ShareHeartbeatResult // of the heartbeat that is under way
}

// Members, operators and topics come and go, while the log, the share coordinator and the leadership
// fail. Every request gets a response, no partition is assigned without a state, the group settles,
// and its deletion leaves no state.
func TestShareWalk(t *testing.T) {
	randomwalk.Run(t, 40/race.Every(t), func(t *testing.T, random *randomwalk.Walk) {
		shareBubble(t, func(l *shareLab) { l.walk(random) })
	})
}

func (l *shareLab) walk(walk *randomwalk.Walk) {
	random := walk.Rand
	l.world.settings.Share.AssignmentInterval = time.Duration(random.IntN(2)) * time.Second
	subscriptions := [][]string{{"t"}, {"t", "u"}, {"u"}}
	workers := make([]*walkingWorker, 1+random.IntN(5))
	for i := range workers {
		workers[i] = &walkingWorker{id: fmt.Sprint(i), topics: subscriptions[0]}
	}
	var operators sync.WaitGroup
	heal := func() {
		l.log.Refuse(nil)
		l.log.Acknowledge(nil, false)
		l.states.set(nil, false)
	}
	topicT, partitions := l.key("t", 0).TopicID, 2
	walk.Repeat(300, func() {
		w := workers[random.IntN(len(workers))]
		walk.Take(
			randomwalk.Step(40, "heartbeat", func() { l.request(w) }),
			randomwalk.Step(4, "subscribe", func() { w.topics, w.resend = subscriptions[random.IntN(len(subscriptions))], true }),
			randomwalk.Step(8, "leave", func() {
				l.send(w.id, -1)
				*w = walkingWorker{id: w.id, topics: w.topics}
			}),
			randomwalk.Step(3, "lose a response", func() { w.result, w.resend = nil, true }),
			randomwalk.Step(8, "alter or delete", func() {
				operators.Go([]func(){
					func() { _ = l.alter("t", 0, 1) },
					func() { _, _ = l.shares.DeleteOffsets(l.t.Context(), l.group, []protocol.TopicID{topicT}) },
					func() { _ = l.shares.Delete(l.t.Context(), l.group) },
				}[random.IntN(3)])
			}),
			randomwalk.Step(3, "create or delete a topic", func() { l.setTopic("u", random.IntN(2)*3) }),
			randomwalk.Step(1, "add a partition", func() {
				partitions++
				l.setTopic("t", partitions)
			}),
			randomwalk.Step(3, "change the settings", func() { l.world.settings.Queue.Prefetch = int32(random.IntN(2)) }),
			randomwalk.Step(2, "hold appends", func() { l.log.Hold(true) }),
			randomwalk.Step(2, "time out appends", func() { l.log.Acknowledge(kerr.RequestTimedOut, false) }),
			randomwalk.Step(1, "refuse appends", func() { l.log.Refuse(kerr.NotEnoughReplicas) }),
			randomwalk.Step(4, "disturb the share coordinator", func() {
				l.states.set([]error{nil, kerr.CoordinatorNotAvailable}[random.IntN(2)], random.IntN(2) == 0)
			}),
			randomwalk.Step(4, "fail over", func() { l.failOver() }),
			randomwalk.Step(10, "wait", func() { time.Sleep(time.Duration(1<<random.IntN(17)) * time.Millisecond) }),
			randomwalk.Step(10, "heal", heal),
		)
		synctest.Wait()
		for _, w := range workers {
			l.receive(w)
		}
		l.checkAssignedHaveStates()
	})
	heal()
	for range 25 {
		time.Sleep(5 * time.Second)
		for _, w := range workers {
			l.receive(w)
			l.request(w)
		}
	}
	operators.Wait()
	l.checkSettled(workers)

	time.Sleep(time.Minute)
	is(l.t, "delete", l.shares.Delete(l.t.Context(), l.group), nil)
	l.failOver()
	states, _ := l.states.all()
	for key := range states {
		if _, exists := l.world.view.Snapshot().TopicByID(key.TopicID); exists {
			l.t.Errorf("the state of %v is left", key)
		}
	}
	l.same("memory", l.c.Stats().Bytes, 0)
}

func (l *shareLab) request(w *walkingWorker) {
	if w.result != nil {
		return
	}
	var topics []string
	if w.epoch == 0 || w.resend {
		topics = slices.Clone(w.topics)
	}
	w.result, w.resend = l.send(w.id, w.epoch, topics...), false
}

func (l *shareLab) receive(w *walkingWorker) {
	if len(w.result) == 0 {
		return
	}
	r := <-w.result
	switch w.result = nil; {
	case errors.Is(r.Err, kerr.UnknownMemberID), errors.Is(r.Err, kerr.FencedMemberEpoch):
		w.epoch, w.assigned = 0, nil
	case r.Err != nil:
		if w.resend = true; !kerr.IsRetriable(r.Err) {
			l.t.Fatalf("member %s would stop for %v", w.id, r.Err)
		}
	case r.Epoch < w.epoch:
		l.t.Fatalf("the epoch of member %s went from %d to %d", w.id, w.epoch, r.Epoch)
	default:
		if w.epoch = r.Epoch; r.HasAssignment {
			w.assigned = r.Assignment
		}
	}
}

func (l *shareLab) checkAssignedHaveStates() {
	d, _ := l.shares.Describe(l.group)
	states, _ := l.states.all()
	for _, m := range d.Members {
		for _, t := range m.Assignment {
			for _, n := range t.Partitions {
				if _, exists := states[state.Key{Group: l.group, TopicID: t.ID, Partition: n}]; !exists {
					l.t.Fatalf("member %s has partition %d of %v, which has no state", m.ID, n, t.ID)
				}
			}
		}
	}
}

// checkSettled checks that the workers have all partitions of their topics, and that the log has the group.
func (l *shareLab) checkSettled(workers []*walkingWorker) {
	var targets [][]ShareTopic
	for _, w := range workers {
		if w.result == nil {
			l.t.Fatalf("member %s has sent nothing", w.id)
		}
		l.receive(w)
		targets = append(targets, w.assigned)
	}
	holders, loads := shareHolders(targets)
	for i, w := range workers {
		for _, name := range w.topics {
			if t, exists := l.world.view.Snapshot().Topic(name); exists {
				for _, p := range t.Partitions {
					if len(holders[partitionID{t.ID, p.ID}]) == 0 || loads[i] == 0 {
						l.t.Fatalf("%s-%d has no member, or member %s has no partition: %v", name, p.ID, w.id, targets)
					}
					if l.world.settings.Queue.IsJobQueue() && !slices.Contains(holders[partitionID{t.ID, p.ID}], i) {
						l.t.Fatalf("member %s of a job queue lacks %s-%d: %v", w.id, name, p.ID, targets)
					}
				}
			}
		}
	}
	before, _ := l.shares.Describe(l.group)
	offsets := l.offsets()
	l.failOver()
	after, _ := l.shares.Describe(l.group)
	l.same("the group after a load", fmt.Sprint(after, l.offsets()), fmt.Sprint(before, offsets))
}
