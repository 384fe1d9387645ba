package cli

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/internal/network"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
)

// This file starts the brokers that the commands of a test use. Simulated brokers need a bubble of testing/synctest.

// firstBroker is the address of broker 1 of a simulated cluster.
var firstBroker = simulator.MemberAddress(1)

// useCluster starts simulated brokers. All commands of the test begin at broker 1.
func useCluster(t *testing.T, opts ...simulator.Option) *simulator.Cluster {
	t.Helper()
	advanceToToday()
	c := simulator.Start(t, opts...)
	useNetwork(t, c.Clients.Dial)
	useServers(t, firstBroker)
	return c
}

// advanceToToday moves the clock of a bubble, which begins in 2000, past the dates that the tests use as the past.
// Call it before a broker starts its timers.
func advanceToToday() {
	time.Sleep(time.Until(time.Date(2027, time.January, 1, 12, 0, 0, 0, time.UTC)))
}

// useBroker is useCluster for one broker. Each property is name=value.
func useBroker(t *testing.T, properties ...string) *simulator.Cluster {
	t.Helper()
	return useCluster(t, optionsOf(simulator.Property, properties)...)
}

// useRealBroker is useBroker for a test that needs real files, real sockets or zstd. It needs no bubble.
func useRealBroker(t *testing.T, properties ...string) *brokertest.Cluster {
	t.Helper()
	c := brokertest.Start(t, optionsOf(brokertest.Property, properties)...)
	useServers(t, c.Addr)
	return c
}

// optionsOf calls option for each name=value.
func optionsOf[Option any](option func(name, value string) Option, properties []string) (opts []Option) {
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		opts = append(opts, option(name, value))
	}
	return opts
}

// useServers gives the commands their bootstrap servers, and hides the developer's own login.
func useServers(t *testing.T, servers string) {
	t.Setenv("KAFKA_OPTS", "")
	t.Setenv(connect.ServersVariable, servers)
}

// useNetwork makes all commands of the test connect with dial.
func useNetwork(t *testing.T, dial func(ctx context.Context, address string) (net.Conn, error)) {
	network.Dial = dial
	t.Cleanup(func() { network.Dial = nil })
}

// useHost gives the commands a simulated host without delays. The test starts its own servers there.
func useHost(t *testing.T) *simnet.Process {
	advanceToToday()
	const name = "127.0.0.1:1" // servers see it as the address of their clients
	simulated := simnet.New(1)
	simulated.SetQuality(name, name, simnet.Quality{})
	host := simulated.Process(name)
	useNetwork(t, host.Dial)
	return host
}

var usedPorts atomic.Int32

// newAddress returns an unused address for a simulated network.
func newAddress() string { return fmt.Sprint("127.0.0.1:", 10_000+usedPorts.Add(1)) }

// isSimulated reports whether the commands use a simulated network.
func isSimulated() bool { return network.Dial != nil }

// settle returns when the simulated brokers and clients have finished what is under way. Their network takes no time, and the
// clock advances only when all of them are idle. Unlike synctest.Wait, several goroutines may call it at once.
func settle() {
	if isSimulated() {
		time.Sleep(time.Millisecond)
	}
}

// dial connects on the simulated network that the commands use.
func dial(ctx context.Context, _, address string) (net.Conn, error) {
	return network.Dial(ctx, address)
}

// browser sends HTTP requests to simulated brokers.
var browser = simulator.HTTPClient(dial)

// newClient is kgo.NewClient on the network that the commands use.
func newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	if isSimulated() {
		opts = append(opts, kgo.Dialer(dial))
	}
	return kgo.NewClient(opts...)
}
