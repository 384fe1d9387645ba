package group

import (
	"iter"
	"slices"
)

// assignable is the constraint for the type of an item.
type assignable[T any] interface {
	comparable
	compare(T) int
	// number returns the item's partition number. withNumber returns the item of the same topic or
	// subtopology that has the given partition number.
	number() int32
	withNumber(int32) T
}

// assignedItem is a partition or a task in a member's current assignment or in its target assignment.
type assignedItem[T any] struct {
	id    T
	epoch int32 // the member epoch since which it is assigned; noItemEpoch in a target
}

// noItemEpoch is the epoch of all items in a target assignment, which does not record when they were assigned.
const noItemEpoch = 0

// assignmentOf is a sorted set of partitions or tasks. It is immutable, so it can be read without the group's lock.
type assignmentOf[T assignable[T]] []assignedItem[T]

// sortedAssignment sorts the list in place, drops duplicates, and returns it as an assignment.
func sortedAssignment[T assignable[T]](list []assignedItem[T]) assignmentOf[T] {
	slices.SortFunc(list, func(a, b assignedItem[T]) int { return a.id.compare(b.id) })
	return slices.CompactFunc(list, func(a, b assignedItem[T]) bool { return a.id == b.id })
}

func (a assignmentOf[T]) find(id T) (int, bool) {
	return slices.BinarySearchFunc(a, id, func(p assignedItem[T], id T) int { return p.id.compare(id) })
}

func (a assignmentOf[T]) has(id T) bool {
	_, found := a.find(id)
	return found
}

// sameItems reports whether two assignments differ at most in their epochs.
func (a assignmentOf[T]) sameItems(b assignmentOf[T]) bool {
	return slices.EqualFunc(a, b, func(p, q assignedItem[T]) bool { return p.id == q.id })
}

// filter returns the items for which keep is true. It calls keep once for each, in order. It allocates only when it meets the
// first item to drop. If there is none, it returns a itself.
func (a assignmentOf[T]) filter(keep func(T) bool) assignmentOf[T] {
	for i, p := range a {
		if keep(p.id) {
			continue
		}
		kept := slices.Clone(a[:i])
		for _, p := range a[i+1:] {
			if keep(p.id) {
				kept = append(kept, p)
			}
		}
		if len(kept) == 0 {
			return nil
		}
		return kept
	}
	return a
}

// without returns the items of a that are not in b.
func (a assignmentOf[T]) without(b assignmentOf[T]) assignmentOf[T] {
	return a.filter(func(id T) bool { return !b.has(id) })
}

// with returns the union of two assignments that have no item in common.
func (a assignmentOf[T]) with(b assignmentOf[T]) assignmentOf[T] {
	if len(b) == 0 {
		return a
	}
	return sortedAssignment(slices.Concat(a, b))
}

// withEpoch returns a copy in which every item is marked as assigned since the given epoch.
func (a assignmentOf[T]) withEpoch(epoch int32) assignmentOf[T] {
	a = slices.Clone(a)
	for i := range a {
		a[i].epoch = epoch
	}
	return a
}

// containsAny reports whether the assignment has at least one of the items.
func (a assignmentOf[T]) containsAny(ids iter.Seq[T]) bool {
	for id := range ids {
		if a.has(id) {
			return true
		}
	}
	return false
}

// containsAll reports whether the assignment has all of the items.
func (a assignmentOf[T]) containsAll(ids iter.Seq[T]) bool {
	for id := range ids {
		if !a.has(id) {
			return false
		}
	}
	return true
}

// chunks iterates over the chunks of the assignment.
func (a assignmentOf[T]) chunks() iter.Seq[assignmentOf[T]] {
	return func(yield func(assignmentOf[T]) bool) {
		for rest := a; len(rest) > 0; {
			// Two items belong to the same topic or subtopology if they are equal once they have the same partition number.
			first, n := rest[0].id, 1
			for n < len(rest) && rest[n].id.withNumber(first.number()) == first {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

func (a assignmentOf[T]) chunkCount() (n int) {
	for range a.chunks() {
		n++
	}
	return n
}

// numbersByChunk is like chunks, but yields the partition numbers of each chunk, with its first item, which
// identifies the topic or subtopology. The slices of numbers share one array, to save allocations.
func (a assignmentOf[T]) numbersByChunk() iter.Seq2[T, []int32] {
	return func(yield func(T, []int32) bool) {
		numbers := make([]int32, len(a))
		for i, p := range a {
			numbers[i] = p.id.number()
		}
		for chunk := range a.chunks() {
			if !yield(chunk[0].id, numbers[:len(chunk):len(chunk)]) {
				return
			}
			numbers = numbers[len(chunk):]
		}
	}
}
