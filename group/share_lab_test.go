package group

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/share/state"
)

// fakeShareStates are the share coordinators.
type fakeShareStates struct {
	mu        sync.Mutex
	states    map[state.Key]state.Summary
	calls     int
	withdrawn []state.Key
	err       error // of all calls
	holding   bool  // calls take effect, but their responses wait
	held      []func()
}

func (f *fakeShareStates) call(done func(error), effect func() error) {
	f.mu.Lock()
	f.calls++
	err, holding := f.err, f.holding
	if err == nil {
		err = effect()
	}
	if holding {
		f.held = append(f.held, func() { done(err) })
	}
	f.mu.Unlock()
	if !holding {
		done(err)
	}
}

// set sets how later calls end, and gives the responses that wait.
func (f *fakeShareStates) set(err error, holding bool) {
	f.mu.Lock()
	held := f.held
	f.err, f.holding, f.held = err, holding, nil
	f.mu.Unlock()
	for _, respond := range held {
		respond()
	}
	synctest.Wait()
}

func (f *fakeShareStates) all() (map[state.Key]state.Summary, int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.states), f.calls
}

func (f *fakeShareStates) Initialize(key state.Key, epoch int32, offset int64, done func(error)) {
	f.call(done, func() error {
		if _, exists := f.states[key]; !exists {
			f.states[key] = state.Summary{StateEpoch: epoch, StartOffset: offset}
		}
		return nil
	})
}

func (f *fakeShareStates) Replace(key state.Key, epoch int32, offset int64, done func(error)) {
	f.call(done, func() error {
		if epoch < f.states[key].StateEpoch {
			return kerr.FencedStateEpoch
		}
		f.states[key] = state.Summary{StateEpoch: epoch, StartOffset: offset}
		return nil
	})
}

func (f *fakeShareStates) Delete(key state.Key, done func(error)) {
	f.call(done, func() error { delete(f.states, key); return nil })
}

func (f *fakeShareStates) Withdraw(key state.Key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.withdrawn = append(f.withdrawn, key)
}

func (f *fakeShareStates) ReadSummary(key state.Key, done func(state.Summary, error)) {
	var s state.Summary
	f.call(func(err error) { done(s, err) }, func() error { s = f.states[key]; return nil })
}

// shareLab is a coordinator of share groups, in a cluster with the topic t of two partitions.
type shareLab struct {
	*lab
	world  *consumerWorld
	shares *Shares
	states *fakeShareStates
	group  string
	epoch  int32

	awaitsReplicas atomic.Bool // see committedLog
}

// committedLog is a log whose loads need not wait for replicas, unless awaitsReplicas is set.
type committedLog struct {
	*coordinatortest.Log
	awaitsReplicas *atomic.Bool
}

func (l committedLog) NotifyCommitted(partition, epoch int32, done func(error)) {
	if l.awaitsReplicas.Load() {
		l.Log.NotifyCommitted(partition, epoch, done)
		return
	}
	done(nil)
}

func shareBubble(t *testing.T, test func(*shareLab), change ...func(*Settings)) {
	synctest.Test(t, func(t *testing.T) {
		w, log := newConsumerWorld(), coordinatortest.New()
		w.levels[feature.Share], w.settings.Share.AssignmentInterval = 1, 0
		w.setTopic("t", 2)
		l := &shareLab{world: w, states: &fakeShareStates{states: map[state.Key]state.Summary{}}, group: groupIn(0)}
		l.lab = newLabOver(t, log, committedLog{log, &l.awaitsReplicas}, append(change, func(s *Settings) { s.Env = w.environment() })...)
		l.shares = NewShares(l.c, l.states)
		defer l.stop()
		l.failOver()
		test(l)
	})
}

// failOver loads the log again.
func (l *shareLab) failOver() {
	l.follows(0, l.epoch+1)
	l.epoch += 2
	l.leads(0, l.epoch)
	synctest.Wait()
}

func (l *shareLab) setTopic(name string, partitions int) {
	l.c.MetadataChanged(l.world.setTopic(name, partitions))
	synctest.Wait()
}

func (l *shareLab) send(member string, epoch int32, topics ...string) <-chan ShareHeartbeatResult {
	result := make(chan ShareHeartbeatResult, 1)
	l.shares.Heartbeat(&ShareHeartbeat{Group: l.group, MemberID: member, Epoch: epoch, Topics: topics}, func(r ShareHeartbeatResult) { result <- r })
	synctest.Wait()
	return result
}

// beat sends a heartbeat. want is the epoch and the assignment, such as "3 t[0 1]", or an error's name.
func (l *shareLab) beat(want, member string, epoch int32, topics ...string) {
	l.t.Helper()
	l.same("heartbeat", l.text(<-l.send(member, epoch, topics...)), want)
}

func (l *shareLab) text(r ShareHeartbeatResult) string {
	if r.Err != nil {
		return shareErrorName(r.Err)
	}
	text := fmt.Sprint(r.Epoch)
	if r.HasAssignment && len(r.Assignment) == 0 {
		text += " none"
	}
	for _, t := range r.Assignment {
		if topic, _ := l.world.view.Snapshot().TopicByID(t.ID); r.HasAssignment {
			text += fmt.Sprint(" ", topic.Name, t.Partitions)
		}
	}
	return text
}

func shareErrorName(err error) string {
	for {
		if known, ok := err.(*kerr.Error); ok {
			return known.Message
		}
		err = err.(interface{ Unwrap() error }).Unwrap()
	}
}

func (l *shareLab) same(what string, got, want any) {
	l.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		l.t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func (l *shareLab) key(topic string, partition int32) state.Key {
	t, _ := l.world.view.Snapshot().Topic(topic)
	return state.Key{Group: l.group, TopicID: t.ID, Partition: partition}
}

// alter sets one start offset.
func (l *shareLab) alter(topic string, partition int32, offset int64) error {
	offsets := []ShareOffset{{Topic: topic, TopicID: l.key(topic, 0).TopicID, Partition: partition, Offset: offset}}
	if err := l.shares.AlterOffsets(l.t.Context(), l.group, offsets); err != nil {
		return err
	}
	return offsets[0].Err
}

// offsets returns the start offsets of the group's partitions, such as "t-0:5 t-1:-1".
func (l *shareLab) offsets() string {
	l.t.Helper()
	partitions, err := l.shares.Partitions(l.group)
	is(l.t, "partitions", err, nil)
	states, _ := l.states.all()
	var list []string
	for _, p := range partitions {
		s, exists := states[l.key(p.Topic, p.Partition)]
		if !exists {
			l.t.Errorf("%s-%d has no state", p.Topic, p.Partition)
		}
		list = append(list, fmt.Sprint(p.Topic, "-", p.Partition, ":", s.StartOffset))
	}
	return strings.Join(list, " ")
}

func (l *shareLab) stateCount() int {
	states, _ := l.states.all()
	return len(states)
}
