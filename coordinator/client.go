package coordinator

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
)

// Client sends requests to the coordinator of a key, which may be any broker, including this one.
// The coordinator is the leader of the partition of Topic to which the key hashes. Send needs all fields, and Find only Topic and
// View. A Client is safe for concurrent use.
type Client struct {
	Topic   string        // the coordinator's internal topic
	View    *cluster.View // this broker's view of the cluster's metadata
	Sender  peer.Sender   // sends requests to brokers
	Purpose peer.Purpose  // selects the connection to a broker
	Timeout time.Duration // of one request
}

// Find returns the broker that coordinates a key, as far as this broker knows. The error is
// kerr.CoordinatorNotAvailable.
func (c *Client) Find(key string) (broker int32, err error) {
	topic, known := c.View.Snapshot().Topic(c.Topic)
	if !known {
		return -1, kerr.CoordinatorNotAvailable
	}
	p, known := topic.Partition(PartitionFor(key, int32(len(topic.Partitions))))
	if !known || p.Leader < 0 {
		return -1, kerr.CoordinatorNotAvailable
	}
	return p.Leader, nil
}

// Send sends a request to the coordinator of a key, once. If the coordinator has moved, the response
// has NOT_COORDINATOR. Errors are those of Find, or wrap kerr.NetworkException if there is no
// response.
func (c *Client) Send(ctx context.Context, key string, req kmsg.Request) (kmsg.Response, error) {
	broker, err := c.Find(key)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := c.Sender.Send(ctx, peer.Target{Broker: broker, Purpose: c.Purpose}, req)
	if err != nil {
		// Include the cause only as text. It may wrap one of Kafka's errors, which callers would
		// mistake for the coordinator's answer.
		return nil, fmt.Errorf("no response from the coordinator on broker %d: %v: %w", broker, err, kerr.NetworkException)
	}
	return resp, nil
}
