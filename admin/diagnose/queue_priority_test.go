package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

func TestPriorityNeedsCommonLeaders(t *testing.T) {
	type leaders = map[string][]int32
	for _, test := range []struct {
		name, priority string
		leaders        leaders
		want           string // the affected partitions of each problem
	}{
		{"no priority", "", leaders{"urgent": {1}, "normal": {2}}, "[]"},
		{"one leader", "urgent,normal", leaders{"urgent": {1}, "normal": {1}}, "[]"},
		{"different leaders", "urgent,normal", leaders{"urgent": {1}, "normal": {2}}, "[[normal-0]]"},
		{"the earlier topic is everywhere", "urgent,normal", leaders{"urgent": {1, 2, 3}, "normal": {2}}, "[]"},
		{"the later topic is everywhere", "urgent, normal", leaders{"urgent": {2}, "normal": {1, 2, 3}}, "[[normal-0 normal-2]]"},
		{"topics that are not listed", "urgent", leaders{"urgent": {1, 2}, "a": {1}, "b": {2}, "c": {3}}, "[[c-0]]"},
		{"three levels", "urgent,normal,bulk", leaders{"urgent": {1, 2}, "normal": {1}, "bulk": {2}}, "[[bulk-0]]"},
		{"a topic that is not read", "other,normal", leaders{"normal": {2}}, "[]"},
		{"no leader", "urgent,normal", leaders{"urgent": {-1}, "normal": {2}}, "[]"},
	} {
		q := Queue{Name: "q", Workers: 1, Settings: map[string]string{groupconfig.TopicPriority: test.priority}}
		for _, topic := range slices.Sorted(maps.Keys(test.leaders)) {
			for i, leader := range test.leaders[topic] {
				q.Partitions = append(q.Partitions, QueuePartition{Topic: topic, Partition: int32(i), Leader: leader})
			}
		}
		var got [][]string
		for _, p := range Queues([]Queue{q}) {
			if p.Check == CheckQueuePriority {
				got = append(got, p.Affected)
			}
		}
		if fmt.Sprint(got) != test.want {
			t.Errorf("%s: got %v, want %s", test.name, got, test.want)
		}
	}
}
