package client

import (
	"context"
	"errors"
	"maps"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// brokers opens the connections of one client, and remembers which brokers could not be reached. It is safe for concurrent use.
type brokers struct {
	cfg *Config

	mu     sync.Mutex
	failed map[string]error // by address, until a connection succeeds
	named  map[string]bool  // the addresses that came from the cluster's metadata
	// late has a shorter wait for the first response of each late bootstrap server. The cluster may still name a frozen broker.
	// The wait doubles with each attempt, because the broker may only be slow.
	late map[string]time.Duration
}

func newBrokers(cfg *Config, late []string) *brokers {
	b := &brokers{cfg: cfg, failed: map[string]error{}, named: map[string]bool{}, late: map[string]time.Duration{}}
	for _, address := range late {
		b.late[address] = lateServerTimeout
	}
	return b
}

func isBootstrapServer(broker kgo.BrokerMetadata) bool { return broker.NodeID < 0 }

func addressOf(broker kgo.BrokerMetadata) string {
	return net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
}

// OnBrokerConnect implements [kgo.HookBrokerConnect]. kgo calls it after the first requests of a connection.
func (b *brokers) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	address := addressOf(broker)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !isBootstrapServer(broker) {
		b.named[address] = true
	}
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, kgo.ErrClientClosed):
	case conn == nil, isSilence(err):
		b.failed[address] = err
	default:
		delete(b.failed, address)
		delete(b.late, address)
	}
}

// dial connects to a broker. The connection fails unless the broker responds soon, so that the client can ask another one.
func (b *brokers) dial(ctx context.Context, address string) (net.Conn, error) {
	return dialWithin(ctx, &b.cfg.Config, address, b.nextTimeout(address))
}

// nextTimeout returns how long the next connection to an address may wait for its first response.
func (b *brokers) nextTimeout(address string) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	usual := b.cfg.attemptTimeout()
	shorter, isLate := b.late[address]
	if !isLate || shorter >= usual {
		return usual
	}
	b.late[address] = 2 * shorter
	return shorter
}

// unreachable returns the addresses that the client has failed to connect to. withServer includes the bootstrap server.
func (b *brokers) unreachable(withServer bool) map[string]error {
	b.mu.Lock()
	defer b.mu.Unlock()
	failed := maps.Clone(b.failed)
	maps.DeleteFunc(failed, func(address string, _ error) bool { return !withServer && !b.named[address] })
	return failed
}

// causeAt returns why the connection to an address has failed, or else err.
func (b *brokers) causeAt(address string, err error) error {
	cause := b.unreachable(true)[address]
	if cause == nil {
		return err
	}
	return cause
}
