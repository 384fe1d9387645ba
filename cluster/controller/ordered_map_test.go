package controller

import (
	"reflect"
	"testing"
)

// TestOrderedMapMemory updates the same keys again and again while another key waits. The map may
// not remember each update.
func TestOrderedMapMemory(t *testing.T) {
	var m orderedMap[int, int]
	m.put(0, 0)
	for i := range 10000 {
		m.put(1, i)
		m.put(2, i)
		m.remove(1)
		m.remove(2)
	}
	if len(m.order) > 100 {
		t.Errorf("the map has %d entry, and remembers the order of %d", m.len(), len(m.order))
	}
	m.put(1, 1)
	if e := m.take(3); len(e) != 2 || e[0].key != 0 || e[1].key != 1 {
		t.Errorf("the entries are %v, want the keys 0 and 1", e)
	}
}

func TestTopicQueue(t *testing.T) {
	var q topicQueue[string, string]
	q.set("a", 0, "old")
	q.set("b", 0, "b0")
	q.set("c", 0, "c0")
	q.set("a", 1, "a1")
	q.set("a", 0, "a0")
	q.delete("b", 0)
	if q.len() != 2 {
		t.Errorf("%d topics wait, want 2", q.len())
	}
	got := [][]string{q.take(1), q.take(5), q.take(5)}
	if want := [][]string{{"a0"}, {"a1", "c0"}, nil}; !reflect.DeepEqual(got, want) {
		t.Errorf("took %v, want %v", got, want)
	}
}
