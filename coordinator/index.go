package coordinator

import (
	"iter"
	"sync"
)

// Index lets the runtime find keys by labels, such as the topics that a group reads. Work that
// concerns only a few keys then need not visit the others.
type Index[M any] struct {
	// Labels returns the labels of a state machine. It may return a label more than once. The runtime does not change the slice.
	Labels func(m M) []string
	// Revision returns a number that changes at least whenever the labels change. The number is 0 for a state machine that
	// has never had a label. Revision is called after each step, so it must be cheap.
	Revision func(m M) uint64
}

// labelIndex has a doubly linked list of entries for each label in a partition. Safe for concurrent
// use.
type labelIndex[E comparable] struct {
	mu    sync.Mutex
	first map[string]*labelLink[E] // by label: the head of its list
}

// labelLink is the place of an entry in the list of one label.
type labelLink[E comparable] struct {
	label          string
	entry          E
	previous, next *labelLink[E]
}

// replace gives an entry new labels. It removes the entry's old links from their lists, and adds
// one link for each label. It returns the new links, which may reuse the memory of the old ones.
func (x *labelIndex[E]) replace(entry E, old []labelLink[E], labels []string) []labelLink[E] {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i := range old {
		x.unlink(&old[i])
	}
	clear(old) // their pointers would keep other entries in memory
	links := old[:0]
	// The lists point into the slice, so append must never move it. Its capacity has to be enough from the start.
	tooSmall := len(labels) > cap(old)
	wastesMemory := cap(old) > 2*len(labels)+1 // more than about half of it would be unused
	if tooSmall || wastesMemory {
		links = make([]labelLink[E], 0, len(labels))
	}
	for i, label := range labels {
		links = append(links, labelLink[E]{label: label, entry: entry})
		x.link(&links[i])
	}
	return links
}

func (x *labelIndex[E]) link(l *labelLink[E]) {
	if x.first == nil {
		x.first = map[string]*labelLink[E]{}
	}
	l.next = x.first[l.label]
	if l.next != nil {
		l.next.previous = l
	}
	x.first[l.label] = l
}

func (x *labelIndex[E]) unlink(l *labelLink[E]) {
	if l.next != nil {
		l.next.previous = l.previous
	}
	switch {
	case l.previous != nil:
		l.previous.next = l.next
	case l.next != nil: // l was the head of the list
		x.first[l.label] = l.next
	default: // l was the only link
		delete(x.first, l.label)
	}
}

// find returns the entries that have one of the labels, each once.
func (x *labelIndex[E]) find(labels []string) (entries []E) {
	x.mu.Lock()
	defer x.mu.Unlock()
	found := map[E]bool{}
	for _, label := range labels {
		for l := x.first[label]; l != nil; l = l.next {
			if !found[l.entry] {
				found[l.entry] = true
				entries = append(entries, l.entry)
			}
		}
	}
	return entries
}

// relabel updates the entry's labels in the index. dead means that the state machine has ended, and loses all its labels.
// The caller holds the entry's mutex.
func (e *Entry[M, A]) relabel(dead bool) {
	index := e.Partition.runtime.cfg.Index
	if index == nil {
		return
	}
	var labels []string
	if !dead {
		revision := index.Revision(e.machine)
		if revision == e.labelRevision {
			return
		}
		e.labelRevision = revision
		labels = index.Labels(e.machine)
	}
	e.links = e.Partition.index.replace(e, e.links, labels)
}

// Labeled iterates over the entries that have one of the labels, in all partitions that this broker leads. An entry
// may have lost its label by the time the caller locks it.
func (r *Runtime[M, A]) Labeled(labels ...string) iter.Seq[*Entry[M, A]] {
	return func(yield func(*Entry[M, A]) bool) {
		for _, p := range r.Partitions() {
			for _, e := range p.index.find(labels) {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// Labeled returns the entries that have one of the labels.
func (p *Partition[M, A]) Labeled(labels ...string) []*Entry[M, A] { return p.index.find(labels) }
