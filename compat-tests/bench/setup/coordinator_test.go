package setup

import "testing"

// These are the absolute values of Java's hashes. The last two are negative, and the very last is the lowest number.
func TestOffsetsPartition(t *testing.T) {
	for group, hash := range map[string]int32{"test": 3556498, "commits-7": 1491145530, "polygenelubricants": 0} {
		if got, want := OffsetsPartition(group), int(hash)%OffsetsPartitions; got != want {
			t.Errorf("group %q is in partition %d, not %d", group, got, want)
		}
	}
	if n := len(OneOfEach(Numbered("load", 5000))); n != OffsetsPartitions {
		t.Errorf("the groups are in %d partitions, want %d", n, OffsetsPartitions)
	}
}
