package peer

import (
	"maps"
	"sync/atomic"
)

// Silence notices that a broker leaves requests without a response, so that fail-over probes it. It reads no clock, so it costs a
// request nearly nothing. Instead, its user calls Take at intervals, and a broker counts as silent if it gives no response for one
// whole interval while a request waits. It is safe for concurrent use.
type Silence struct{ state atomic.Int32 }

const (
	responded int32 = iota // no request has begun since the last response
	waiting
	overdue // the request was already waiting at the last call of Take
)

// Sent records that a request begins.
func (s *Silence) Sent() { s.state.CompareAndSwap(responded, waiting) }

// Responded records a response.
func (s *Silence) Responded() { s.state.Store(responded) }

// Take reports whether a request that was sent before the previous call of Take still has no response. It reports each such
// silence only once.
func (s *Silence) Take() bool {
	if s.state.CompareAndSwap(overdue, responded) {
		return true
	}
	s.state.CompareAndSwap(waiting, overdue)
	return false
}

// TakeSilentBrokers calls Take for each of the pool's links, and returns the brokers that are silent.
func (p *Pool) TakeSilentBrokers() (brokers []int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, l := range p.links {
		if l.silence.Take() {
			brokers = append(brokers, key.broker)
		}
	}
	return brokers
}

// TakeDialErrors returns the last error of each broker to which a new connection has failed since the last call.
func (p *Pool) TakeDialErrors() map[int32]error {
	p.mu.Lock()
	defer p.mu.Unlock()
	errs := maps.Clone(p.dialErrors)
	clear(p.dialErrors)
	return errs
}
