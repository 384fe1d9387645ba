package console

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

// metadata returns the metadata of all partitions. It caches them for a second, because several parts of a page need them, and
// with ten thousand topics each request takes a tenth of a second. The metadata of a large cluster is not cached, because the
// cache would hold it in memory outside of the console's memory limit (r.memory).
func (r *request) metadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	if r.memory.isLarge() {
		return r.freshMetadata(ctx)
	}
	return r.session.metadata.get(ctx, time.Second, r.freshMetadata)
}

// freshMetadata asks the console's own broker for all partitions.
func (r *request) freshMetadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	own := r.client.SeedBrokers()[0]
	if r.memory.isLarge() { // the response for a large cluster takes longer
		return admin.Metadata(ctx, patientBroker{own, r.memory.scaledStepTimeout()})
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
