package replica

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
)

func TestBeforeTopicDeletion(t *testing.T) {
	w := newWorld(t)
	w.configure("t", func(c *config.Topic) { c.RemoteStorage = true })
	second, moved, plain := protocol.TopicPartition{Topic: "t", Partition: 1}, protocol.TopicPartition{Topic: "t", Partition: 2}, protocol.TopicPartition{Topic: "plain"}
	w.follows(0)
	for _, tp := range []protocol.TopicPartition{second, moved, plain} {
		w.leads(tp, 0)
	}
	calls, result := 0, errors.New("ZooKeeper is away")
	w.replicas.Roles.beforeTopicDeletion = func(_ context.Context, topic string, id protocol.TopicID) error {
		if _, here := w.store.Log(t0); !here || topic != "t" || id != tID {
			t.Errorf("called for %s with id %v; the log exists: %v", topic, id, here)
		}
		calls++
		return result
	}
	deletion := []StopChange{{t0, epochDuringDelete, true}, {second, epochDuringDelete, true}, {plain, epochDuringDelete, true}}
	stop := func(controllerEpoch int32, changes []StopChange, wantCalls int, want ...error) {
		t.Helper()
		errs, _ := w.replicas.Roles.StopReplicas(t.Context(), controllerEpoch, changes)
		if calls != wantCalls || !slices.EqualFunc(errs, want, errors.Is) {
			t.Fatalf("%d calls, errors %v; want %d and %v", calls, errs, wantCalls, want)
		}
	}
	stop(1, []StopChange{{moved, 1, true}, {t0, epochDuringDelete, false}}, 0, nil, nil)
	stop(0, deletion, 0) // from an old controller
	if stop(1, deletion, 1, result, result, nil); w.looks != 1 {
		t.Errorf("the controller was asked %d times to repeat its request, want once", w.looks)
	}
	result = nil
	stop(1, deletion, 2, nil, nil, nil)
	if _, here := w.store.Log(t0); here {
		t.Error("the log is still there")
	}
}

func TestTopicDeletionsTimeOutOnce(t *testing.T) {
	w := newWorld(t)
	var changes []StopChange
	for _, topic := range []string{"t", "u"} {
		tp := protocol.TopicPartition{Topic: topic}
		w.configure(topic, func(c *config.Topic) { c.RemoteStorage = true })
		w.leads(tp, 0)
		changes = append(changes, StopChange{tp, epochDuringDelete, true})
	}
	calls := 0
	w.replicas.Roles.beforeTopicDeletion = func(context.Context, string, protocol.TopicID) error {
		calls++
		return context.DeadlineExceeded
	}
	if errs, err := w.replicas.Roles.StopReplicas(t.Context(), 1, changes); err != nil || calls != 1 || slices.Contains(errs, nil) {
		t.Errorf("%d calls, errors %v and %v; want one call, and an error for each topic", calls, errs, err)
	}
}
