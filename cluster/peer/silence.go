package peer

import (
	"maps"
	"sync/atomic"
)

// Silence notices that a broker leaves requests without a response. It reads no clock, so it costs a request nearly
// nothing. It is safe for concurrent use.
type Silence struct{ state atomic.Int32 }

const (
	responded int32 = iota
	waiting         // a request has no response yet
	checked         // it had none at the last check either
)

// Sent records that a request begins.
func (s *Silence) Sent() { s.state.CompareAndSwap(responded, waiting) }

// Responded records a response.
func (s *Silence) Responded() { s.state.Store(responded) }

// Check reports whether a request from before the last check has had no response. It reports each silence once.
func (s *Silence) Check() bool {
	if s.state.CompareAndSwap(checked, responded) {
		return true
	}
	s.state.CompareAndSwap(waiting, checked)
	return false
}

// SilentBrokers returns the brokers that have not responded to a request since the last call.
func (p *Pool) SilentBrokers() (brokers []int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, l := range p.links {
		if l.silence.Check() {
			brokers = append(brokers, key.broker)
		}
	}
	return brokers
}

// DialErrors returns the last error of each broker to which a new connection has failed since the last call.
func (p *Pool) DialErrors() map[int32]error {
	p.mu.Lock()
	defer p.mu.Unlock()
	errs := maps.Clone(p.dialErrors)
	clear(p.dialErrors)
	return errs
}
