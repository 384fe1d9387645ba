package coordinator

import (
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Get returns the entry of a key, nil if there is none. Errors are those of Partition and
// Partition.Get.
func (r *Runtime[M, A]) Get(key string) (*Entry[M, A], error) {
	p, err := r.Partition(key)
	if err != nil {
		return nil, err
	}
	return p.Get(key)
}

// GetOrCreate returns the entry of a key, and creates it if there is none. Errors are those
// of Partition and Partition.GetOrCreate.
func (r *Runtime[M, A]) GetOrCreate(key string) (*Entry[M, A], error) {
	p, err := r.Partition(key)
	if err != nil {
		return nil, err
	}
	return p.GetOrCreate(key)
}

// Partition returns the partition that a key belongs to. Errors are
// kerr.CoordinatorNotAvailable if the coordinator does not run, CoordinatorLoadInProgress
// while the number of partitions is unknown, and NotCoordinator.
func (r *Runtime[M, A]) Partition(key string) (*Partition[M, A], error) {
	if !r.running.Load() {
		return nil, kerr.CoordinatorNotAvailable
	}
	led := r.Partitions()
	n := r.count.Load() // the number of partitions of the topic, or 0 if it is not known yet
	if len(led) == 0 {
		return nil, kerr.NotCoordinator
	}
	if n == 0 {
		return nil, kerr.CoordinatorLoadInProgress // loading a partition begins with reading that number
	}
	if p := led[PartitionFor(key, n)]; p != nil {
		return p, nil
	}
	return nil, kerr.NotCoordinator
}

// Get returns the entry of a key, nil if there is none. Errors are
// kerr.CoordinatorLoadInProgress and NotCoordinator.
func (p *Partition[M, A]) Get(key string) (*Entry[M, A], error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.unserved(); err != nil {
		return nil, err
	}
	return p.entries[key], nil
}

// GetOrCreate returns the entry of a key, which Config.New makes if there is none. Errors
// are those of Get, and kerr.CoordinatorNotAvailable if there is no room for another key.
func (p *Partition[M, A]) GetOrCreate(key string) (*Entry[M, A], error) {
	existing, err := p.Get(key)
	if err != nil {
		return nil, err
	}
	if existing != nil {
		return existing, nil
	}
	// Get has released its read lock, so check the phase and the entry again under the write lock.
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.unserved(); err != nil {
		return nil, err
	}
	if e := p.entries[key]; e != nil {
		return e, nil
	}
	if p.runtime.limit.room().Bytes <= 0 { // the keys of all partitions together have used up their memory
		p.runtime.limit.refused()
		return nil, kerr.CoordinatorNotAvailable
	}
	e := &Entry[M, A]{Key: key, Partition: p, machine: p.runtime.cfg.New(key)}
	p.entries[key] = e
	return e, nil
}

// unserved returns kerr.CoordinatorLoadInProgress or NotCoordinator if the partition does not serve
// requests, and otherwise nil. The caller holds mu.
func (p *Partition[M, A]) unserved() error {
	switch p.phase {
	case loading:
		return kerr.CoordinatorLoadInProgress
	case resigned:
		return kerr.NotCoordinator
	}
	return nil
}

// peek returns the entry of a key, or nil if there is none. Unlike Get, it also finds loaded
// entries before the partition serves requests.
func (p *Partition[M, A]) peek(key string) *Entry[M, A] {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.entries[key]
}

// Entries iterates over the keys of all partitions that this broker leads, in no order.
func (r *Runtime[M, A]) Entries() iter.Seq[*Entry[M, A]] {
	return func(yield func(*Entry[M, A]) bool) {
		for _, p := range r.Partitions() {
			for _, e := range p.Entries() {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// Entries returns the entries in no order. The partition gets all its entries at once, after it has read its log and before it
// begins to serve requests. Until then there are none.
func (p *Partition[M, A]) Entries() []*Entry[M, A] {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return slices.AppendSeq(make([]*Entry[M, A], 0, len(p.entries)), maps.Values(p.entries))
}

// remove removes the entry of a key that no longer exists. It does nothing if the key has got a new entry meanwhile.
func (p *Partition[M, A]) remove(e *Entry[M, A]) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.entries[e.Key] == e {
		delete(p.entries, e.Key)
	}
}
