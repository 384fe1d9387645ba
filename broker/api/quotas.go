package api

import (
	"time"

	"github.com/gracchus-mq/gracchus/broker/fetch"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// limitFetch applies the quota consumer_byte_rate. If the response would exceed it, the client gets an
// empty one, and fetches the records later.
func limitFetch(client *quota.Client, req *fetch.Request) {
	if !client.Limited(quota.Fetch) { // a cheap check whether any client has such a quota
		return
	}
	maxBurst, hasQuota := client.MaxBurst(quota.Fetch)
	if !hasQuota {
		return
	}
	req.MaxBytes = int32(min(float64(req.MaxBytes), maxBurst)) // a larger response would never be within the quota
	// Try counts the bytes and returns 0 if they fit into the quota. Otherwise it returns the throttle time.
	req.Throttle = func(results []fetch.Result) time.Duration {
		return client.Try(quota.Fetch, float64(fetchSize(results)))
	}
}

// fetchSize returns the size of a Fetch response, without optional fields.
func fetchSize(results []fetch.Result) int {
	const head, topic, partition = 16, 18, 40 // the sizes of these parts in bytes
	size := head
	for i := range results {
		r := &results[i]
		size += partition + r.Range.Len + len(r.Loaded) // the records are either in a file (Range) or in memory (Loaded)
		beginsTopic := i == 0 || results[i-1].Topic != r.Topic || results[i-1].ID != r.ID
		if beginsTopic {
			size += topic
		}
	}
	return size
}

// beginMutationQuota begins to count the partitions that a request creates or deletes, for the quota
// controller_mutation_rate. since is the first version of the request whose clients know the error
// THROTTLING_QUOTA_EXCEEDED. Requests of earlier versions are counted too, but never refused.
func beginMutationQuota(r *server.Request, since int16) *quota.Changes {
	mayRefuse := r.Header.Version >= since
	return r.Quota().Changes(mayRefuse)
}
