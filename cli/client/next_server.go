package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// nextServer gives a client the next bootstrap server when its own fails. So a command that runs for long still finds
// a cluster whose brokers have all moved.
type nextServer struct {
	servers []string
	client  *kgo.Client
}

// OnNewClient implements [kgo.HookNewClient].
func (n *nextServer) OnNewClient(client *kgo.Client) { n.client = client }

// OnBrokerConnect implements [kgo.HookBrokerConnect].
func (n *nextServer) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if !isBootstrapServer(broker) || err == nil || errors.Is(err, context.Canceled) || len(n.servers) == 1 {
		return
	}
	next := (slices.Index(n.servers, addressOf(broker)) + 1) % len(n.servers)
	_ = n.client.UpdateSeedBrokers(n.servers[next]) // Load has checked the address
}
