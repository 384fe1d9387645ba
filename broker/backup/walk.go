package backup

import (
	"container/heap"
	"context"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Walk calls visit for each znode of a cluster, sorted by path. root is the path under which they are, "" for
// the root of ZooKeeper. See [treeReader] for changes that happen meanwhile.
func Walk(ctx context.Context, zk *session.Client, root string, visit func(Node)) error {
	t, err := openTree(ctx, zk, root)
	if err != nil {
		return err
	}
	return t.inOrder(ctx, func(n Node) error {
		visit(n)
		return nil
	})
}

// inOrder calls visit for each znode, sorted by path.
//
// The reader returns the tree in parts, which are only roughly in that order. For example, /config/topics/a comes in the same part as
// /brokers/topics/a. And /brokers/topics/a/partitions can come before /brokers/topics/a-b, although "-" sorts before "/". So each
// znode waits in a heap until no later part can have a lower path.
func (t *treeReader) inOrder(ctx context.Context, visit func(Node) error) error {
	waiting := nodeHeap(slices.Clone(t.trunk)) // the top levels were read first; a sorted list is a valid heap
	err := t.eachPart(ctx, "reading", func(part []Node, readUpTo string) error {
		for _, n := range part {
			heap.Push(&waiting, n)
		}
		for len(waiting) > 0 && waiting[0].Path <= readUpTo {
			if err := visit(heap.Pop(&waiting).(Node)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for len(waiting) > 0 {
		if err := visit(heap.Pop(&waiting).(Node)); err != nil {
			return err
		}
	}
	return nil
}

type nodeHeap []Node

func (h nodeHeap) Len() int { return len(h) }

func (h nodeHeap) Less(i, j int) bool { return h[i].Path < h[j].Path }

func (h nodeHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *nodeHeap) Push(n any) { *h = append(*h, n.(Node)) }

func (h *nodeHeap) Pop() any {
	last := len(*h) - 1
	n := (*h)[last]
	(*h)[last] = Node{}
	*h = (*h)[:last]
	return n
}
