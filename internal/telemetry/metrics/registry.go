// Package metrics counts what a broker does, and writes it for Prometheus. A family is all samples with one metric name.
//
// The components of the broker count in plain atomics. At start, each adds a function to the Registry, which reads its counters
// whenever the metrics are requested. A metric therefore costs nothing until it is read, and this package imports no component.
package metrics

import (
	"io"
	"sync"
)

// Registry has the functions that write the metrics. It is safe for concurrent use.
type Registry struct {
	mu      sync.Mutex
	writers []func(*Writer)
}

// Add adds a function that writes metrics. Several goroutines may call that function at once. All series of one metric name (a
// family) must come from the same function, because the format needs them together.
func (r *Registry) Add(write func(*Writer)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writers = append(r.writers, write)
}

// Write writes all metrics.
func (r *Registry) Write(to io.Writer) error { return r.write(NewWriter(to)) }

// WriteTotals writes the metrics without those that exist for each partition.
func (r *Registry) WriteTotals(to io.Writer) error {
	return r.write(&Writer{out: to, withoutPartitions: true})
}

func (r *Registry) write(w *Writer) error {
	r.mu.Lock()
	writers := r.writers
	r.mu.Unlock()
	for _, write := range writers {
		write(w)
	}
	return w.Flush()
}
