package simulator

import (
	"context"
	"fmt"
	"net"
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
)

// network connects hosts by the addresses of their listeners.
type network struct {
	mu        sync.Mutex
	listeners map[string]*inproc.Listener
}

// Listen returns a listener at an address. It replaces an earlier one.
func (n *network) Listen(address string) *inproc.Listener {
	l := inproc.Listen(address)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[address] = l
	return l
}

// Disconnect makes new connections to an address fail. Existing ones stay.
func (n *network) Disconnect(address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.listeners, address)
}

// Dial connects to an address. That takes no time.
func (n *network) Dial(ctx context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil {
		return nil, fmt.Errorf("nobody listens on %s", address)
	}
	return l.Dial(ctx)
}
