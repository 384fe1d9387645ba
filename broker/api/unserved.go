package api

import (
	"context"
	"errors"

	"github.com/gracchus-mq/gracchus/broker/server"
)

// This file has requests that Kafka 3.9 announces with ZooKeeper, and serves only with KRaft. Clients
// guess the release of a broker from what it announces.

// envelope is for requests that brokers pass to a KRaft controller. As with Kafka, the connection is closed.
func envelope(context.Context, *server.Request) error {
	return errors.New("requests are not forwarded in envelopes in a cluster with ZooKeeper")
}
