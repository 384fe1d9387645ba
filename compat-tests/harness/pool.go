package harness

import "sync"

// Pool keeps idle processes for later tests. Unlike a sync.Pool, it drops none.
type Pool[T any] struct {
	mu   sync.Mutex
	idle []*T
}

// Put adds a process that no test uses.
func (p *Pool[T]) Put(process *T) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, process)
}

// Take removes and returns the process that was used last, or nil.
func (p *Pool[T]) Take() *T {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := len(p.idle) - 1
	if last < 0 {
		return nil
	}
	process := p.idle[last]
	p.idle = p.idle[:last]
	return process
}

// Drain takes one process after the other.
func (p *Pool[T]) Drain(yield func(*T) bool) {
	for process := p.Take(); process != nil; process = p.Take() {
		if !yield(process) {
			return
		}
	}
}
