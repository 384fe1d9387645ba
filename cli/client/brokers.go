package client

import (
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// brokers opens the connections of one client, and remembers which brokers could not be reached. It is safe for concurrent use.
//
// A frozen broker must not block a command, so each new connection has a time limit for its first response. The function
// isSilence recognizes the error with which such a connection then fails.
type brokers struct {
	cfg    *Config
	client *kgo.Client

	mu          sync.Mutex
	servers     []string         // the bootstrap servers; the client uses the first
	connectErrs map[string]error // the last connection error of each address, until a connection succeeds
	inMetadata  map[string]bool  // the addresses that came from the cluster's metadata
	// shortTimeouts has a timeout for each bootstrap server that did not respond when the command began. It is shorter than usual,
	// because that broker may be frozen and yet be in the metadata. Each attempt doubles it, in case the broker is only slow.
	shortTimeouts map[string]time.Duration
	// silentSince has the brokers that have left a connection without a response, and all later ones. The connections to such a
	// broker share one time limit. Otherwise each request that kgo sends there would wait again.
	silentSince map[string]time.Time
}

// newBrokers takes the bootstrap servers, and as lateServers those of them that did not respond when the command began.
func newBrokers(cfg *Config, servers, lateServers []string) *brokers {
	b := &brokers{
		cfg:           cfg,
		servers:       servers,
		connectErrs:   map[string]error{},
		inMetadata:    map[string]bool{},
		shortTimeouts: map[string]time.Duration{},
		silentSince:   map[string]time.Time{},
	}
	for _, address := range lateServers {
		b.shortTimeouts[address] = lateServerTimeout
	}
	return b
}

// isBootstrapServer relies on kgo, which gives its seed brokers negative ids.
func isBootstrapServer(broker kgo.BrokerMetadata) bool { return broker.NodeID < 0 }

func addressOf(broker kgo.BrokerMetadata) string {
	return admin.Address(kmsg.MetadataResponseBroker{Host: broker.Host, Port: broker.Port})
}

// OnNewClient implements [kgo.HookNewClient].
func (b *brokers) OnNewClient(client *kgo.Client) { b.client = client }

// OnBrokerConnect implements [kgo.HookBrokerConnect]. kgo calls it after the first requests of a connection.
func (b *brokers) OnBrokerConnect(broker kgo.BrokerMetadata, took time.Duration, conn net.Conn, err error) {
	if errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed) {
		return // the client has given up, which says nothing about the broker
	}
	timedOut := isSilence(err) || errors.Is(err, os.ErrDeadlineExceeded)
	if conn != nil && !timedOut {
		// The broker is reachable, so record a success even if err is set. kgo passes such an error to the request.
		b.recordResult(broker, nil)
		return
	}
	b.recordResult(broker, err)
	if isBootstrapServer(broker) {
		b.replaceServer(addressOf(broker))
		return
	}
	if timedOut || errors.Is(err, context.DeadlineExceeded) {
		b.noteSilence(addressOf(broker), time.Now().Add(-took))
	}
	go b.forgetIfRemoved(addressOf(broker))
}

// noteSilence enters a broker in silentSince, and removes it as soon as it responds or refuses a connection. It leaves out the
// bootstrap server, which is the client's last resort.
func (b *brokers) noteSilence(address string, since time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, isNoted := b.silentSince[address]; isNoted || address == b.servers[0] {
		return
	}
	b.silentSince[address] = since
	go func() {
		_ = b.cfg.ping(b.client.Context(), address) // returns when the silence ends, or when the client is closed
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.silentSince, address)
		delete(b.shortTimeouts, address)
	}()
}

// recordResult keeps the result of a connection.
func (b *brokers) recordResult(broker kgo.BrokerMetadata, err error) {
	address := addressOf(broker)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !isBootstrapServer(broker) {
		b.inMetadata[address] = true
	}
	switch {
	case err == nil:
		delete(b.connectErrs, address)
		delete(b.shortTimeouts, address)
	case errors.Is(err, context.DeadlineExceeded) && b.connectErrs[address] != nil:
		// Keep the earlier error, which says more about the cause than a timeout does.
	default:
		b.connectErrs[address] = err
	}
}

// dial connects to a broker. The connection fails unless the broker responds soon, so that the client can ask another one.
func (b *brokers) dial(ctx context.Context, address string) (net.Conn, error) {
	// The time limit runs until the broker's first byte arrives, which is after dial has returned. waitCtx therefore does not derive
	// from ctx, which is only for opening the connection. If waitCtx ends before that byte, the connection is closed.
	timeout := b.nextTimeout(address)
	if timeout <= 0 {
		return nil, b.lastSilence(address)
	}
	waitCtx, cancel := context.WithTimeout(context.Background(), timeout)
	wait := firstByteWait{address: address, ctx: waitCtx, cancel: cancel}
	if address != b.bootstrapServer() { // endIfRemoved asks the bootstrap server, so it is useless for a connection to that server
		go b.endIfRemoved(wait)
	}
	return wait.dial(ctx, &b.cfg.Config)
}

// endIfRemoved ends the wait for a broker as soon as the cluster has removed it. The cluster removes a frozen broker within
// seconds, which may be well before the time limit.
func (b *brokers) endIfRemoved(wait firstByteWait) {
	const interval = 500 * time.Millisecond
	for async.Sleep(wait.ctx, interval) == nil { // until the wait is over
		if b.isRemoved(wait.address) {
			wait.cancel()
		}
	}
}

// forgetIfRemoved makes kgo forget a broker that the cluster has removed. Otherwise kgo keeps that broker as a group's coordinator.
func (b *brokers) forgetIfRemoved(address string) {
	if b.isRemoved(address) {
		b.client.ForceMetadataRefresh()
	}
}

// isRemoved reports whether the bootstrap server says that no broker has this address.
func (b *brokers) isRemoved(address string) bool {
	// Use a context that cannot be canceled. If a request is canceled, kgo closes its connection, and other requests share
	// this connection to the bootstrap server.
	metadata, err := admin.Brokers(context.Background(), b.client.SeedBrokers()[0])
	if err != nil || len(metadata.Brokers) == 0 {
		return false // the bootstrap server cannot tell
	}
	return !slices.ContainsFunc(metadata.Brokers, func(broker kmsg.MetadataResponseBroker) bool { return admin.Address(broker) == address })
}

func (b *brokers) bootstrapServer() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.servers[0]
}

// replaceServer gives the client the next bootstrap server in place of one that has failed. This lets a long-running
// command find the cluster again after all its brokers have moved.
func (b *brokers) replaceServer(failedServer string) {
	b.mu.Lock()
	if len(b.servers) == 1 || b.servers[0] != failedServer { // there is no other server, or the failed one is replaced already
		b.mu.Unlock()
		return
	}
	b.servers = slices.Concat(b.servers[1:], b.servers[:1])
	next := b.servers[0]
	b.mu.Unlock()
	_ = b.client.UpdateSeedBrokers(next) // fails only for an invalid address, and the function Load has checked them all
}

// nextTimeout returns how long the next connection to an address may wait for its first response. It is not above 0 if the
// broker has been silent for the whole time limit.
func (b *brokers) nextTimeout(address string) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	usual := b.cfg.attemptTimeout()
	if since, isSilent := b.silentSince[address]; isSilent && address != b.servers[0] {
		usual -= time.Since(since)
	}
	shorter, found := b.shortTimeouts[address]
	if !found || shorter >= usual {
		return usual
	}
	b.shortTimeouts[address] = 2 * shorter
	return shorter
}

// lastSilence returns the error for a connection that is not even tried, because the broker is still silent.
func (b *brokers) lastSilence(address string) error {
	if last, ok := errors.AsType[silence](b.causeAt(address, nil)); ok {
		return last
	}
	return silence{address, errNoConnection} // the request's own deadline has ended the last attempt to connect
}

// failedAddresses returns the addresses that the client has failed to connect to. Unless withBootstrapServers is set, it leaves
// out those that the client knows only as bootstrap servers.
func (b *brokers) failedAddresses(withBootstrapServers bool) map[string]error {
	b.mu.Lock()
	defer b.mu.Unlock()
	failed := maps.Clone(b.connectErrs)
	maps.DeleteFunc(failed, func(address string, _ error) bool { return !withBootstrapServers && !b.inMetadata[address] })
	return failed
}

// causeAt returns why the connection to an address has failed, or else err.
func (b *brokers) causeAt(address string, err error) error {
	const withBootstrapServers = true
	cause := b.failedAddresses(withBootstrapServers)[address]
	if cause == nil {
		return err
	}
	return cause
}
