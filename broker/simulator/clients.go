package simulator

import (
	"context"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Addresses returns the addresses of all brokers, in the order of their ids.
func (c *Cluster) Addresses() []string {
	var addresses []string
	for _, n := range c.Nodes {
		addresses = append(addresses, MemberAddress(int(n.ID)))
	}
	return addresses
}

// Dial connects a client to an address on the cluster's network. It has the form of [net.Dialer.DialContext], and gives up
// after the same time as the dialer of franz-go.
func (c *Cluster) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return c.Clients.Dial(ctx, address)
}

// HTTPClient returns a client that connects with dial. It keeps no idle connections, whose goroutines would outlast the bubble.
func HTTPClient(dial func(ctx context.Context, network, address string) (net.Conn, error)) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
}

// ClientOptions returns the options with which a franz-go client reaches the cluster.
func (c *Cluster) ClientOptions() []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(c.Addresses()...), kgo.Dialer(c.Dial), kgo.DisableClientMetrics()}
}

// Client returns a franz-go client of the cluster. The end of the test closes it.
func (c *Cluster) Client(opts ...kgo.Opt) *kgo.Client {
	c.T.Helper()
	client := newClient(c.T, append(c.ClientOptions(), opts...))
	c.T.Cleanup(client.Close)
	return client
}

func newClient(t testing.TB, opts []kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// Client returns a franz-go client on the host's network. It writes each record to the partition that the record names. The
// caller closes it.
func (h *Host) Client(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	usual := []kgo.Opt{
		kgo.SeedBrokers(HostAddress),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return h.Dial(ctx, address) }),
		kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}
	return newClient(t, append(usual, opts...))
}
