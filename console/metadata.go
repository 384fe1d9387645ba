package console

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

// clusterReader reads the lists of the whole cluster as one user, and caches them in that user's session. A reading can outlast
// the request that has begun it.
type clusterReader struct {
	client  *kgo.Client
	session *session
	memory  *memoryBudget
}

func (r *request) cluster() clusterReader {
	return clusterReader{client: r.client, session: r.session, memory: r.memory}
}

func (c clusterReader) liveBrokers(ctx context.Context) ([]int32, error) {
	meta, err := admin.Brokers(ctx, c.client.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	return admin.BrokerIDs(meta), nil
}

// metadata returns the metadata of all partitions. It caches them for a second, because several parts of a page need them, and
// with ten thousand topics each request takes a tenth of a second. The metadata of a large cluster is not cached, because the
// cache would hold it in memory outside of the console's memory limit (c.memory).
func (c clusterReader) metadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	if c.memory.isLarge() {
		return c.freshMetadata(ctx)
	}
	return c.session.metadata.get(ctx, time.Second, c.freshMetadata)
}

// freshMetadata asks the console's own broker for all partitions.
func (c clusterReader) freshMetadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	own := c.client.SeedBrokers()[0]
	if c.memory.isLarge() { // the response for a large cluster takes longer
		return admin.Metadata(ctx, patientBroker{own, c.memory.scaledStepTimeout()})
	}
	return admin.Metadata(ctx, own)
}

// patientBroker waits longer for responses than the client's responseTimeout.
type patientBroker struct {
	broker *kgo.Broker
	wait   time.Duration
}

func (b patientBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.broker.Request(ctx, slowRequest{req, int32(b.wait.Milliseconds())})
}

// slowRequest makes kgo wait longer for a response. If a request has the method Timeout, kgo adds that time to its own timeout.
type slowRequest struct {
	kmsg.Request
	millis int32
}

var _ kmsg.TimeoutRequest = slowRequest{}

func (r slowRequest) Timeout() int32 { return r.millis }
