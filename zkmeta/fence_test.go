package zkmeta

import "testing"

// Many states are written in few transactions.
func TestFencedWritesShareTransactions(t *testing.T) {
	f := newFixture(t)
	claim := f.elected()
	const partitions = 2*maxFencedOps + 1
	replicas := make([][]int32, partitions)
	entries := make([]PartitionEntry, partitions)
	for i := range entries {
		replicas[i] = []int32{1}
		entries[i] = PartitionEntry{TopicPartition: tp("t", int32(i)), State: state(claim, 1, 1)}
	}
	f.ok(f.admin.Topics.Create(f.ctx, "t", NewTopicAssignment(testID, replicas), nil))
	entries, err := f.c.Fenced(claim).CreatePartitionStates(f.ctx, entries)
	f.ok(err)
	entries, err = f.c.Fenced(claim).UpdatePartitionStates(f.ctx, entries)
	f.ok(err)
	transactions := map[int64]int{}
	for _, e := range entries {
		if e.Err != nil || e.ZkVersion != 1 {
			t.Fatalf("%v has version %d, error %v; want version 1", e.TopicPartition, e.ZkVersion, e.Err)
		}
		transactions[f.node(PartitionStatePath(e.TopicPartition)).Stat.Mzxid]++
	}
	if len(transactions) != 3 {
		t.Errorf("%d states were written in %d transactions, want 3", partitions, len(transactions))
	}
}
