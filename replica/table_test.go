package replica

import (
	"fmt"
	"sync"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// TestTable looks up partitions while others are added and removed.
func TestTable(t *testing.T) {
	table := newTable()
	tp := func(i int) protocol.TopicPartition { return protocol.TopicPartition{Topic: "t", Partition: int32(i)} }
	const n = 500
	var group sync.WaitGroup
	for g := range 4 {
		group.Go(func() {
			for i := g; i < n; i += 2 { // two goroutines for each
				made := newPartition(tp(i), &shared{})
				if p := table.getOrAdd(tp(i), func() *Partition { return made }); p.tp != tp(i) {
					t.Errorf("got %v, want %v", p.tp, tp(i))
				}
			}
		})
		group.Go(func() {
			for i := range n {
				if p := table.get(tp(i)); p != nil && p.tp != tp(i) {
					t.Errorf("got %v, want %v", p.tp, tp(i))
				}
			}
		})
	}
	group.Wait()
	for i := range n {
		p := table.get(tp(i))
		if p == nil || table.getOrAdd(tp(i), nil) != p {
			t.Fatalf("partition %d is missing or was added twice", i)
		}
		if i%2 == 0 {
			table.remove(tp(i))
		}
	}
	count := 0
	for p := range table.all() {
		if p.tp.Partition%2 == 0 {
			t.Errorf("the removed partition %v is still in the table", p.tp)
		}
		count++
	}
	if count != n/2 {
		t.Errorf("%d partitions, want %d", count, n/2)
	}
}

// Chains stay short, whichever partitions a broker has.
func TestTableSpreadsPartitions(t *testing.T) {
	const n = 4096
	for name, nth := range map[string]func(i int) protocol.TopicPartition{
		"one topic": func(i int) protocol.TopicPartition { return protocol.TopicPartition{Topic: "t", Partition: int32(i)} },
		"every 1024": func(i int) protocol.TopicPartition {
			return protocol.TopicPartition{Topic: "t", Partition: int32(i << 10)}
		},
		"negative":    func(i int) protocol.TopicPartition { return protocol.TopicPartition{Topic: "t", Partition: int32(-i)} },
		"many topics": func(i int) protocol.TopicPartition { return protocol.TopicPartition{Topic: fmt.Sprint(i)} },
	} {
		table := newTable()
		for i := range n {
			table.getOrAdd(nth(i), func() *Partition { return &Partition{tp: nth(i)} })
		}
		steps := 0
		for i := range n {
			if p := table.get(nth(i)); p == nil || p.tp != nth(i) {
				t.Fatalf("%s: %v is missing", name, nth(i))
			}
			for e := table.bucket(*table.buckets.Load(), nth(i)).Load(); e != nil; e = e.next {
				steps++
			}
		}
		if table.len() != n || steps > 3*n {
			t.Errorf("%s: %d partitions in chains of %.1f, want %d in chains of at most 3", name, table.len(), float64(steps)/n, n)
		}
	}
}
