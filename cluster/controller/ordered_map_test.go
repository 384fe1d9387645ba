package controller

import "testing"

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
