package replica

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// minResponseBytes is the least memory that a fetcher gets for its responses.
const minResponseBytes = 64 << 10

// limitForMemory lowers the MaxBytes of a request. Each fetcher keeps the buffer of its response. Sizes.ResponseBytes is the
// memory for all these buffers, or 0 for no limit. Each fetcher gets an equal share of it.
func (pool *fetcherPool) limitForMemory(req *kmsg.FetchRequest) {
	if pool.sizes.ResponseBytes > 0 {
		each := max(pool.sizes.ResponseBytes/max(pool.numFetchers.Load(), 1), minResponseBytes)
		req.MaxBytes = int32(min(int64(req.MaxBytes), each))
	}
}

// FillsMemoryShare reports whether a response has filled a fetcher's share of the memory, which is limit bytes. More memory would
// then have helped. A response has only whole batches, so it rarely reaches the limit. Half of the limit therefore counts as full.
func FillsMemoryShare(resp *kmsg.FetchResponse, limit int64) bool {
	var bytes int64
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			bytes += int64(len(resp.Topics[i].Partitions[j].RecordBatches))
		}
	}
	return bytes >= limit/2
}

// Budgets returns the usage of the memory for the responses of leaders. Each fetcher counts with the largest response
// that it is allowed to request. Budgets requires Config.Peers.
func (r *Replicas) Budgets() []budget.Usage {
	pool := r.fetchers
	wanted := pool.numFetchers.Load() * int64(pool.settings.ResponseMaxBytes)
	return []budget.Usage{pool.memoryShortages.Usage("replica_responses", pool.sizes.ResponseBytes, min(wanted, pool.sizes.ResponseBytes))}
}
