package sizing

// smallHeapBytes is the heap limit on a host with 1 GiB of memory, called a small heap. Budgets grow in steps of this size.
const smallHeapBytes = 768 << 20

// SmallestHeapBytes is the heap limit on a host with 128 MiB of memory, which is the least that a broker needs.
const SmallestHeapBytes = 96 << 20

// buffer returns the size of a budget that traffic alone can fill, however few partitions and groups there are. From a small heap on,
// it returns the parameter usual. A smaller heap has no room for a peak in several such budgets, so there they must all fit into it
// together. The size is then smallest at SmallestHeapBytes, and grows in proportion to the heap, up to usual.
func (h Host) buffer(smallest, usual int64) int64 {
	if h.HeapBytes >= smallHeapBytes {
		return usual
	}
	return min(smallest*max(h.HeapBytes, SmallestHeapBytes)/SmallestHeapBytes, usual)
}

// furtherHeap returns by how much the heap exceeds a small one.
func (h Host) furtherHeap() int64 { return max(h.HeapBytes-smallHeapBytes, 0) }

// heapSteps returns how many small heaps fit into the heap, and at least 1.
func (h Host) heapSteps() int { return int(max(h.HeapBytes/smallHeapBytes, 1)) }

// workSteps returns the factor by which to scale work that needs both processors and memory. It is at least 1. Each step of the
// factor needs coresPerStep cores and one small heap. For example, with coresPerStep 4, a host with 16 cores and two small heaps
// gets 2, not 4. The memory counts because a container often sees all cores of its host, but has little memory.
func (h Host) workSteps(coresPerStep int) int {
	return min(max(h.Cores/coresPerStep, 1), h.heapSteps())
}

// asInt64 adapts a method of Host that returns an int to the type of the field Budget.Value.
func asInt64(count func(Host) int) func(Host) int64 {
	return func(h Host) int64 { return int64(count(h)) }
}
