package server

import (
	"sync"
	"time"
)

// maxProberAddresses bounds proberAddresses. It is far above the number of brokers that probe one broker.
const maxProberAddresses = 1024

// proberAddresses has the addresses from which brokers of this cluster have sent probes. Unlike the registered addresses, they
// include that of a broker which was replaced, or which connects from another address than it advertises. They only help a broker to pass
// the connection limits, and give no right. The type is safe for concurrent use.
type proberAddresses struct {
	mu        sync.Mutex
	lastProbe map[string]time.Time
}

// add records a probe. If there are too many addresses, it forgets the one that has not probed for longest.
func (p *proberAddresses) add(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastProbe == nil {
		p.lastProbe = map[string]time.Time{}
	}
	p.lastProbe[host] = time.Now()
	if len(p.lastProbe) <= maxProberAddresses {
		return
	}
	oldest := host
	for other, at := range p.lastProbe {
		if at.Before(p.lastProbe[oldest]) {
			oldest = other
		}
	}
	delete(p.lastProbe, oldest)
}

func (p *proberAddresses) has(host string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, found := p.lastProbe[host]
	return found
}
