package group

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

func TestWhereSharePartitionsBegin(t *testing.T) {
	join := func(l *shareLab, topics ...string) {
		is(l.t, "join", (<-l.send("a", 0, topics...)).Err, nil)
	}
	joinAndLeave := func(l *shareLab) {
		join(l, "t")
		l.beat("-1", "a", -1)
	}
	for name, test := range map[string]struct {
		steps func(*shareLab)
		want  string
	}{
		"added under a member": {func(l *shareLab) {
			join(l, "t")
			l.setTopic("t", 3)
			join(l, "t")
		}, "t-0:-1 t-1:-1 t-2:0"},
		"added without members": {func(l *shareLab) {
			joinAndLeave(l)
			l.setTopic("t", 3)
		}, "t-0:-1 t-1:-1 t-2:0"},
		"added while the share coordinator is away": {func(l *shareLab) {
			joinAndLeave(l)
			l.states.set(kerr.CoordinatorNotAvailable, false)
			l.setTopic("t", 3)
			l.states.set(nil, false)
			time.Sleep(time.Minute)
		}, "t-0:-1 t-1:-1 t-2:0"},
		"added before a fail-over": {func(l *shareLab) {
			join(l, "t")
			l.states.set(kerr.CoordinatorNotAvailable, false)
			l.setTopic("t", 3)
			join(l, "t")
			l.failOver()
			l.states.set(nil, false)
			join(l, "t")
		}, "t-0:-1 t-1:-1 t-2:0"},
		"first subscription before a fail-over": {func(l *shareLab) {
			l.states.set(kerr.CoordinatorNotAvailable, false)
			join(l, "t")
			l.failOver()
			l.states.set(nil, false)
			join(l, "t")
		}, "t-0:-1 t-1:-1"},
		"an operator has named only one partition": {func(l *shareLab) {
			is(l.t, "alter", l.alter("t", 0, 5), nil)
			l.failOver()
			l.setTopic("t", 3)
			join(l, "t")
		}, "t-0:5 t-1:-1 t-2:0"},
		"created again under a member": {func(l *shareLab) {
			join(l, "t")
			l.setTopic("t", 0)
			l.failOver()
			l.setTopic("t", 1)
			join(l, "t")
		}, "t-0:0"},
		"created again without members": {func(l *shareLab) {
			joinAndLeave(l)
			l.setTopic("t", 0)
			l.failOver()
			l.setTopic("t", 1)
		}, "t-0:0"},
		"created after the subscription": {func(l *shareLab) {
			join(l, "later")
			l.failOver()
			l.setTopic("later", 1)
			join(l, "later")
		}, "later-0:0"},
		"offsets deleted": {func(l *shareLab) {
			joinAndLeave(l)
			l.setTopic("t", 3)
			_, err := l.shares.DeleteOffsets(l.t.Context(), l.group, []protocol.TopicID{l.key("t", 0).TopicID})
			is(l.t, "delete offsets", err, nil)
			join(l, "t")
		}, "t-0:-1 t-1:-1 t-2:-1"},
	} {
		t.Run(name, func(t *testing.T) {
			shareBubble(t, func(l *shareLab) {
				test.steps(l)
				l.same("offsets", l.offsets(), test.want)
			})
		})
	}
}

func TestMissingShareTopicsAreLimited(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		for i := range maxMissingTopics + 1 {
			is(t, "join", (<-l.send("a", 0, fmt.Sprint("missing", i))).Err, nil)
		}
		l.beat("-1", "a", -1)
		l.setTopic("missing0", 1)
		l.setTopic("missing1", 1)
		l.same("offsets", l.offsets(), "missing1-0:0")
	})
}
