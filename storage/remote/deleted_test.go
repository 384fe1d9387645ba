package remote

import "testing"

func TestAfterDeleted(t *testing.T) {
	table := NewTable(Partition{})
	s := &Segment{Partition: table.Partition(), Start: 10, End: 19, Epochs: []Epoch{{2, 10}}}
	table.Apply(Added(s))
	table.Apply(Updated(s, CopyFinished, 1, 0))
	table.Apply(Updated(s, DeleteStarted, 1, 0))
	for want, epochs := range map[int64][]Epoch{
		20: {{0, 0}, {2, 10}},
		15: {{2, 10}, {3, 15}}, // the segment's end is foreign
		0:  {{0, 0}, {3, 10}},  // all of it is
		50: {{0, 0}},           // the lineage is outdated
	} {
		if got := table.AfterDeleted(Lineage{epochs, 50}); got != want {
			t.Errorf("epochs %v: %d, want %d", epochs, got, want)
		}
	}
}
