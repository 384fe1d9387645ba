// Package fanout passes events from one part of a broker to the parts that start after it.
package fanout

import (
	"slices"
	"sync"
)

// Subscribers is a list of functions that receive events. The zero value is an empty list. It is safe for
// concurrent use. Subscribers must not block.
type Subscribers[E any] struct {
	mu   sync.Mutex
	list []func(E)
}

// Add adds a subscriber. It receives the events that are published from now on.
func (s *Subscribers[E]) Add(on func(E)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, on)
}

// Publish calls the subscribers in the order in which they were added.
func (s *Subscribers[E]) Publish(e E) {
	s.mu.Lock()
	list := slices.Clone(s.list)
	s.mu.Unlock()
	for _, on := range list {
		on(e)
	}
}
