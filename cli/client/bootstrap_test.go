package client_test

import (
	"context"
	"encoding/binary"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/protocol"
)

// network has brokers in memory. They know only ApiVersions and Metadata.
type network struct {
	mu     sync.Mutex
	named  []string                 // the hosts in the metadata
	delays map[string]time.Duration // before the first response of a connection, by host; other hosts refuse connections
	conns  []net.Conn
}

const frozen = 24 * time.Hour

func (n *network) config(t *testing.T, servers string) *client.Config {
	t.Helper()
	cfg, err := client.Load(servers, "")
	if err != nil {
		t.Fatal(err)
	}
	cfg.DialTCP = func(_ context.Context, address string) (net.Conn, error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		delay, listens := n.delays[strings.TrimSuffix(address, ":9092")]
		if !listens {
			return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
		near, far := net.Pipe()
		n.conns = append(n.conns, far)
		go n.serve(t.Context(), far, delay)
		return near, nil
	}
	return cfg
}

// replace stops all brokers, and starts one on this host.
func (n *network) replace(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.named, n.delays = []string{host}, map[string]time.Duration{host: 0}
	for _, conn := range n.conns {
		conn.Close()
	}
}

func (n *network) serve(ctx context.Context, conn net.Conn, delay time.Duration) {
	defer conn.Close()
	for ; ; delay = 0 {
		request, err := protocol.ReadFrame(conn, 1<<20, nil)
		if err != nil {
			return
		}
		select {
		case <-time.After(delay + time.Millisecond):
		case <-ctx.Done():
			return
		}
		response := n.respond(kmsg.Key(binary.BigEndian.Uint16(request)))
		response.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		frame := response.AppendTo(append(make([]byte, 4), request[4:8]...))
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		if _, err := conn.Write(frame); err != nil {
			return
		}
	}
}

func (n *network) respond(key kmsg.Key) kmsg.Response {
	if key == kmsg.ApiVersions {
		versions := kmsg.NewPtrApiVersionsResponse()
		versions.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 4}, {ApiKey: key.Int16(), MaxVersion: 3}}
		return versions
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	metadata := kmsg.NewPtrMetadataResponse()
	for id, host := range n.named {
		metadata.Brokers = append(metadata.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(id), Host: host, Port: 9092})
	}
	return metadata
}

func mustConnect(t *testing.T, cfg *client.Config) *client.Client {
	t.Helper()
	cl, err := cfg.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// askAnyBroker sends enough requests for kgo to turn to each broker and each of its bootstrap servers.
func askAnyBroker(t *testing.T, cl *client.Client) {
	t.Helper()
	for range 20 {
		if _, err := admin.Versions(t.Context(), cl); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDeadBootstrapServerCostsLittleTime(t *testing.T) {
	for _, servers := range []string{"frozen,healthy", "healthy,frozen", "closed,healthy", "healthy,closed", "frozen,closed,healthy"} {
		t.Run(servers, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &network{named: []string{"healthy"}, delays: map[string]time.Duration{"healthy": 0, "frozen": frozen}}
				began := time.Now()
				cl := mustConnect(t, n.config(t, servers))
				askAnyBroker(t, cl)
				if took := time.Since(began); took > 400*time.Millisecond || cl.Server != "healthy:9092" {
					t.Errorf("the requests have taken %v, with the server %s", took, cl.Server)
				}
			})
		})
	}
}

// The cluster names a frozen broker until it is evicted, or until its session expires.
func TestFrozenBootstrapServerInTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{named: []string{"frozen", "healthy"}, delays: map[string]time.Duration{"healthy": 0, "frozen": frozen}}
		began := time.Now()
		cl := mustConnect(t, n.config(t, "frozen,healthy"))
		_, err := admin.Versions(t.Context(), cl.Broker(0))
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the request has failed after %v", took)
		}
		if explained := cl.Explain(err).Error(); !strings.Contains(explained, "the broker at frozen:9092 accepts connections, but does not respond") {
			t.Error(explained)
		}
		askAnyBroker(t, cl)
	})
}

func TestSilentBrokerCostsOneWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{named: []string{"frozen", "healthy"}, delays: map[string]time.Duration{"healthy": 0, "frozen": frozen}}
		cl := mustConnect(t, n.config(t, "healthy"))
		began := time.Now()
		askAnyBroker(t, cl)
		_, err := admin.Versions(t.Context(), cl.Broker(0))
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("the requests have taken %v", took)
		}
		if explained := cl.Explain(err).Error(); !strings.Contains(explained, "frozen:9092 accepts connections, but does not respond") {
			t.Error(explained)
		}

		n.mu.Lock()
		n.delays["frozen"] = 0
		n.mu.Unlock()
		time.Sleep(11 * time.Second) // the connection that is open never responds
		if _, err := admin.Versions(t.Context(), cl.Broker(0)); err != nil {
			t.Errorf("after its recovery: %v", err)
		}
	})
}

func TestChecksDoNotWaitForASilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{named: []string{"frozen", "healthy"}, delays: map[string]time.Duration{"healthy": 0, "frozen": frozen}}
		cl := mustConnect(t, n.config(t, "healthy"))
		began := time.Now()
		for range 20 {
			if _, err := admin.Versions(t.Context(), cl.BootstrapFirst()); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the requests have taken %v", took)
		}
	})
}

func TestWaitForAFrozenBrokerEndsWithItsEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{named: []string{"frozen", "healthy"}, delays: map[string]time.Duration{"healthy": 0, "frozen": frozen}}
		cl := mustConnect(t, n.config(t, "healthy"))
		began := time.Now()
		time.AfterFunc(time.Second, func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.named = []string{"healthy"}
		})
		_, err := admin.Versions(t.Context(), cl.Broker(0))
		if took := time.Since(began); err == nil || took < time.Second || took > 2*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
		time.Sleep(5 * time.Second)
		if known := len(cl.DiscoveredBrokers()); known != 1 {
			t.Errorf("the client still knows %d brokers", known)
		}
	})
}

func TestSlowBootstrapServerIsStillReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{named: []string{"slow", "healthy"}, delays: map[string]time.Duration{"healthy": 0, "slow": 5 * time.Second}}
		cl := mustConnect(t, n.config(t, "slow,healthy"))
		if _, err := cl.Broker(0).RetriableRequest(t.Context(), kmsg.NewPtrApiVersionsRequest()); err != nil {
			t.Error(err)
		}
	})
}

func TestConnectWaitsAsLongAsTheTimeoutSays(t *testing.T) {
	for _, timeout := range []time.Duration{time.Second, 5 * time.Second, 90 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n := &network{delays: map[string]time.Duration{"frozen": frozen}}
			cfg := n.config(t, "frozen,closed")
			cfg.Timeout = timeout
			began := time.Now()
			_, err := cfg.Connect(t.Context())
			if took := time.Since(began); took != timeout {
				t.Errorf("with a timeout of %v, the error has come after %v", timeout, took)
			}
			for _, want := range []string{"frozen:9092 accepts connections, but does not respond", "no broker listens at closed:9092"} {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("with a timeout of %v, the error lacks %q: %v", timeout, want, err)
				}
			}
		})
	}
}

func TestClientTurnsToTheNextBootstrapServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{}
		n.replace("old")
		cl := mustConnect(t, n.config(t, "old,new"))
		n.replace("new")
		metadata, err := admin.Brokers(t.Context(), cl)
		if err != nil || metadata.Brokers[0].Host != "new" {
			t.Errorf("%+v, %v", metadata, err)
		}
	})
}
