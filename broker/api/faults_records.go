package api

import (
	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share"
)

// This file applies faults to the requests of consumers and workers. A fetch meets a fault only where it gets records. Otherwise the
// empty fetches of an idle client would use up a fault that has a limited number of hits, and the test would prove nothing.

// applyToFetch replaces the records that a fault refuses by its error. It returns the interceptor for the response.
func (f *faultable) applyToFetch(resp *fetch.Response) server.Interceptor {
	for i := range resp.Results {
		result := &resp.Results[i]
		if !result.HasRecords() {
			continue
		}
		if err := f.admit(protocol.Fetch, result.Topic); err != nil {
			result.Fail(err)
		}
	}
	return f.interceptor()
}

// applyToAcks marks the acknowledgements that a fault refuses. Clients send them in ShareFetch and in ShareAcknowledge requests.
func (f *faultable) applyToAcks(s *cluster.Snapshot, partitions []share.PartitionRequest) {
	for i := range partitions {
		if p := &partitions[i]; hasAcks(*p) {
			p.Refusal = f.admit(protocol.ShareAcknowledge, nameOfTopic(s, p.Topic))
		}
	}
}

// applyToShareResponse returns the interceptor for the response to a ShareFetch or ShareAcknowledge request.
func (f *faultable) applyToShareResponse(s *cluster.Snapshot, resp *share.Response) server.Interceptor {
	for i := range resp.Results {
		if result := &resp.Results[i]; len(result.Deliveries) > 0 {
			f.noteCarriedOut(protocol.ShareFetch, nameOfTopic(s, result.Topic))
		}
	}
	return f.interceptor()
}
