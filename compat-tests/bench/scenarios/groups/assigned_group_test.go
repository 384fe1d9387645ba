package groups

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

// twoMembers returns a group without a broker. It has two stateful tasks.
func twoMembers() (g *assignedGroup, a, b *assignee) {
	topic := setup.ManyPartitions{Topics: []string{"t"}, Each: 2}
	g = newAssignedGroup("", "g", &streamsProtocol{topology: streamsTopology{sources: topic, changelogs: topic}}, 0)
	a, b = &assignee{group: g}, &assignee{group: g}
	g.members = []*assignee{a, b}
	return g, a, b
}

func replyWith(epoch int32, active, standby []int32) heartbeatReply {
	return heartbeatReply{epoch: epoch, assignment: &assignment{active: units{"0": active}, standby: units{"0": standby}}}
}

func TestTwoActiveOwnersFailTheLoad(t *testing.T) {
	_, a, b := twoMembers()
	if _, err := a.take(replyWith(1, []int32{0, 1}, nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := b.take(replyWith(2, nil, []int32{1})); err != nil {
		t.Errorf("a standby counts as an owner: %v", err)
	}
	_, err := b.take(replyWith(2, []int32{1}, nil))
	if err == nil || !strings.Contains(err.Error(), "two owners") {
		t.Errorf("error %v, want one about two owners", err)
	}
}

func TestWhenAGroupIsStable(t *testing.T) {
	first, second, both := []int32{0}, []int32{1}, []int32{0, 1}
	for _, test := range []struct {
		name   string
		a, b   heartbeatReply
		stable bool
	}{
		{"all is assigned", replyWith(2, first, second), replyWith(2, second, first), true},
		{"a task has no owner", replyWith(2, first, second), replyWith(2, nil, first), false},
		{"a standby is missing", replyWith(2, first, second), replyWith(2, second, nil), false},
		{"a member has an old epoch", replyWith(2, first, second), replyWith(1, second, first), false},
		{"one member has all tasks", replyWith(2, both, nil), replyWith(2, nil, both), false},
	} {
		g, a, b := twoMembers()
		for m, reply := range map[*assignee]heartbeatReply{a: test.a, b: test.b} {
			if _, err := m.take(reply); err != nil {
				t.Fatal(err)
			}
		}
		if g.stable() != test.stable {
			t.Errorf("%s: stable is %v, want %v", test.name, !test.stable, test.stable)
		}
	}
}
