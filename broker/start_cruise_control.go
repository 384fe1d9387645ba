package broker

import (
	"context"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/cruisecontrol"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// startCruiseControl begins to send metrics to Cruise Control if metric.reporters asks for it.
func (p *parts) startCruiseControl(context.Context) error {
	settings := p.cfg.CruiseControl
	if settings == nil {
		return nil
	}
	// The metrics are produced to a topic by an ordinary Kafka client. Its connections come from p.peers, which connects to a
	// broker by its id and authenticates as this broker. The client bootstraps from this broker, but needs an address for that:
	// it gets a placeholder, which dial recognises and never resolves.
	const itself = "broker.itself:9092"
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		if address == itself {
			return p.peers.Connect(ctx, p.id)
		}
		return dialAddress(ctx, p.peers, p.view, p.cfg.InterBroker, address)
	}
	options := append(cruisecontrol.ClientOptions(), kgo.SeedBrokers(itself), kgo.Dialer(dial))
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	p.cruiseControl = cruisecontrol.Start(cruisecontrol.Config{
		BrokerID: p.id, Settings: *settings, Client: client, Logger: p.logger,
		Metrics: func(w *metrics.Writer) {
			const asController = false // leaves out the partitions without a leader, which only the controller reports
			p.replicas.WriteMetrics(w, asController)
			p.store.WriteMetrics(w)
			p.server.WriteMetrics(w)
		},
	})
	return nil
}

// dialAddress connects to the broker that has this address on the inter-broker listener.
func dialAddress(ctx context.Context, peers *peer.Pool, view *cluster.View, interBroker, address string) (net.Conn, error) {
	for _, b := range view.Snapshot().Brokers() {
		if e, ok := b.Endpoint(interBroker); ok && e.Address() == address {
			return peers.Connect(ctx, b.ID)
		}
	}
	return nil, fmt.Errorf("no broker of the cluster has the address %s", address)
}
