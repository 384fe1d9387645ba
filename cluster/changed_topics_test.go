package cluster

import (
	"fmt"
	"slices"
	"testing"
)

func TestChangedTopics(t *testing.T) {
	v := NewView()
	lead := func(topic string, leader int32) {
		v.Apply(Update{Topics: []TopicUpdate{{Name: topic, Partitions: []Partition{{Leader: leader}}}}})
	}
	for i := range 1000 {
		lead(fmt.Sprint("t", i), 1)
	}
	before := v.Snapshot()
	lead("t1", 2)
	lead("t2", LeaderDuringDelete)
	lead("new", 1)
	lead("short", 1)
	lead("short", LeaderDuringDelete)
	got := v.Snapshot().ChangedTopics(before)
	slices.Sort(got)
	if want := []string{"new", "t1", "t2"}; !slices.Equal(got, want) {
		t.Errorf("changed topics %v, want %v", got, want)
	}
}
