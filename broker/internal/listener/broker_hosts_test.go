package listener

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestBrokerHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reads := 0
		live := []zkmeta.LiveBroker{
			{BrokerRegistration: zkmeta.BrokerRegistration{ID: 1, Endpoints: []zkmeta.Endpoint{{Host: "10.0.0.1"}}}},
			{BrokerRegistration: zkmeta.BrokerRegistration{ID: 2, Endpoints: []zkmeta.Endpoint{{Host: "two"}, {Host: "nowhere"}, {Host: "fd00::2"}}}},
		}
		h := &brokerHosts{self: 1,
			registered: func(context.Context) ([]zkmeta.LiveBroker, error) { reads++; return live, nil },
			find: func(_ context.Context, _, host string) ([]netip.Addr, error) {
				if host == "two" {
					return []netip.Addr{netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("::ffff:10.0.0.3")}, nil
				}
				return nil, errors.New("no such host")
			}}
		for _, c := range []struct {
			host string
			want bool
		}{{"10.0.0.2", true}, {"10.0.0.3", true}, {"fd00::2", true}, {"10.0.0.1", false}, {"10.0.0.9", false}, {"pipe", false}} {
			if got, _ := h.has(t.Context(), c.host); got != c.want {
				t.Errorf("%s: %v, want %v", c.host, got, c.want)
			}
		}
		if reads != 1 {
			t.Errorf("the registrations were read %d times within a moment, want once", reads)
		}
		live = append(live, zkmeta.LiveBroker{BrokerRegistration: zkmeta.BrokerRegistration{ID: 3, Endpoints: []zkmeta.Endpoint{{Host: "10.0.0.9"}}}})
		time.Sleep(refreshEvery)
		if got, _ := h.has(t.Context(), "10.0.0.9"); !got {
			t.Error("a new broker is not known after a while")
		}
	})
}

// While ZooKeeper is asked about one address, requests from known brokers do not wait.
func TestKnownBrokersDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		live := []zkmeta.LiveBroker{{BrokerRegistration: zkmeta.BrokerRegistration{ID: 2, Endpoints: []zkmeta.Endpoint{{Host: "10.0.0.2"}}}}}
		h := &brokerHosts{self: 1, registered: func(context.Context) ([]zkmeta.LiveBroker, error) { <-gate; return live, nil }}
		ask := func(host string) chan bool {
			result := make(chan bool, 1)
			go func() {
				known, _ := h.has(t.Context(), host)
				result <- known
			}()
			synctest.Wait()
			return result
		}
		first := ask("10.0.0.2")
		gate <- struct{}{}
		if !<-first {
			t.Fatal("a registered broker is not known")
		}
		time.Sleep(refreshEvery)
		stranger := ask("10.0.0.9")
		select {
		case known := <-ask("10.0.0.2"):
			if !known {
				t.Error("a broker is no longer known while ZooKeeper is asked")
			}
		default:
			t.Error("a known broker waits for ZooKeeper")
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if known, err := h.has(ended, "10.0.0.9"); known || !errors.Is(err, context.Canceled) {
			t.Errorf("without a wait: %v, error %v; want an unknown address", known, err)
		}
		close(gate)
		if <-stranger {
			t.Error("an address without a broker is taken for one")
		}
	})
}

// A name server that fails does not show that a broker has left its address. One that does not know the name does.
func TestFailedLookupKeepsAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failure error
		live := []zkmeta.LiveBroker{{BrokerRegistration: zkmeta.BrokerRegistration{ID: 2, Endpoints: []zkmeta.Endpoint{{Host: "two"}}}}}
		h := &brokerHosts{self: 1,
			registered: func(context.Context) ([]zkmeta.LiveBroker, error) { return live, nil },
			find: func(context.Context, string, string) ([]netip.Addr, error) {
				return []netip.Addr{netip.MustParseAddr("10.0.0.2")}, failure
			}}
		for _, c := range []struct {
			failure error
			want    bool
		}{
			{nil, true},
			{&net.DNSError{IsTimeout: true}, true},
			{&net.DNSError{IsTemporary: true}, true},
			{&net.DNSError{IsNotFound: true}, false},
		} {
			failure = c.failure
			time.Sleep(refreshEvery)
			h.has(t.Context(), "10.0.0.9") // a stranger causes a refresh
			if got, _ := h.has(t.Context(), "10.0.0.2"); got != c.want {
				t.Errorf("after the error %#v, the address is known: %t", c.failure, got)
			}
		}
	})
}
