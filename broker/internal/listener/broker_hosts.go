package listener

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// brokerHosts knows the addresses of the cluster's other brokers. A cluster changes its inter-broker listener in a rolling
// restart. Until the last broker has restarted, some brokers send their requests to the former listener, which is now one
// for clients. Only by their addresses can these brokers be told from clients.
//
// It is safe for concurrent use. Unknown addresses cost at most one read of ZooKeeper per refreshEvery, however
// many clients ask.
type brokerHosts struct {
	self       int32
	registered func(ctx context.Context) ([]zkmeta.LiveBroker, error)
	find       hostenv.Lookup

	known   atomic.Pointer[knownHosts]
	reading singleflight.Group // concurrent callers share one read of ZooKeeper and DNS
}

// knownHosts is an immutable snapshot of the addresses of the other brokers.
type knownHosts struct {
	addresses map[netip.Addr]bool
	byHost    map[string][]netip.Addr // the same addresses, by the registered host
	read      time.Time
}

const (
	refreshEvery = time.Second     // the shortest time between two refreshes
	refreshLimit = 5 * time.Second // the timeout of one refresh
)

// FromBroker returns a function that reports whether a broker other than self runs at an address.
func FromBroker(self int32, zk *zkmeta.Brokers, logger *slog.Logger) func(ctx context.Context, host string) bool {
	registered := func(ctx context.Context) ([]zkmeta.LiveBroker, error) {
		live, _, err := zk.List(ctx, nil)
		return live, err
	}
	hosts := &brokerHosts{self: self, find: net.DefaultResolver.LookupNetIP, registered: registered}
	return func(ctx context.Context, host string) bool {
		known, err := hosts.has(ctx, host)
		if err != nil && !known && ctx.Err() == nil { // if the address was found, an error about another broker does not matter
			logger.Warn("cannot tell whether a request comes from a broker", "client", host, "err", err)
		}
		return known
	}
}

// has reports whether another broker runs at an address. If ctx ends first, the read goes on for later callers.
func (h *brokerHosts) has(ctx context.Context, host string) (bool, error) {
	address, err := netip.ParseAddr(host)
	if err != nil {
		return false, nil // host is not an IP address
	}
	address = address.Unmap().WithZone("")
	known := h.latest()
	// Only an unknown address causes a refresh, because it may be a broker that has registered since.
	if known.addresses[address] {
		return true, nil
	}
	if time.Since(known.read) < refreshEvery {
		return false, nil
	}
	read := h.reading.DoChan("", func() (any, error) {
		if time.Since(h.latest().read) < refreshEvery {
			return nil, nil // another caller has just done it
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), refreshLimit)
		defer cancel()
		return nil, h.refresh(ctx)
	})
	select {
	case result := <-read:
		return h.latest().addresses[address], result.Err
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

func (h *brokerHosts) latest() *knownHosts {
	if known := h.known.Load(); known != nil {
		return known
	}
	return &knownHosts{}
}

// refresh reads the registrations. If a host has no address, refresh still stores the addresses of the other hosts, and
// returns an error.
func (h *brokerHosts) refresh(ctx context.Context) error {
	live, err := h.registered(ctx)
	if err != nil {
		// Keep the old addresses, but with the new time, so that failed reads are limited by refreshEvery too.
		kept := *h.latest()
		kept.read = time.Now()
		h.known.Store(&kept)
		return fmt.Errorf("the other brokers are not known: %w", err)
	}
	addresses, byHost := map[netip.Addr]bool{}, map[string][]netip.Addr{}
	for _, broker := range live {
		for _, e := range broker.Endpoints {
			if _, seen := byHost[e.Host]; seen || broker.ID == h.self {
				continue
			}
			found, findErr := h.lookUp(ctx, e.Host)
			byHost[e.Host] = found
			if findErr != nil {
				err = fmt.Errorf("broker %d: %q has no address: %w", broker.ID, e.Host, findErr)
			}
			for _, ip := range found {
				addresses[ip] = true
			}
		}
	}
	h.known.Store(&knownHosts{addresses: addresses, byHost: byHost, read: time.Now()})
	return err
}

// lookUp returns the addresses of a host. If the name server fails, it returns the last known ones with the error.
func (h *brokerHosts) lookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	found, err := hostenv.AddressesOf(ctx, host, h.find)
	dnsErr, isDNSError := errors.AsType[*net.DNSError](err)
	isGone := isDNSError && dnsErr.IsNotFound
	if err != nil && !isGone {
		return h.latest().byHost[host], err
	}
	return found, err
}
