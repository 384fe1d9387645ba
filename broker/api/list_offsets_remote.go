package api

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/replica"
)

const (
	// maxSearchTime limits the searches of a request in tiered storage. It is below the 30 s that Java's clients wait.
	maxSearchTime = 25 * time.Second
	// maxSearches is how many partitions of a request are searched at a time.
	maxSearches = 64
	// firstTimeoutListOffsets is the first version of ListOffsets that has a time-out (KIP-1075).
	firstTimeoutListOffsets = 10
)

// remoteSearch is a partition of a ListOffsets request that needs tiered storage. out is its place in the response, which has a
// retriable error until the search replaces it.
type remoteSearch struct {
	partition *replica.Partition
	request   replica.ListOffsetsRequest
	out       *kmsg.ListOffsetsResponseTopicPartition
}

// budgets reports the memory of the requests that wait for such searches.
func (h *replicaHandlers) budgets() []budget.Usage {
	return []budget.Usage{h.searches.Usage("remote_searches")}
}

// searchRemote runs searches, and waits for them.
//
// Tiered storage can be slow, and the waiting request must not hold up other requests. So its memory no longer counts against the
// server's budget for requests, but against a separate one, h.searches. If that budget is used up, nothing is searched, and the
// partitions keep their retriable error. During r.Yield, the request also does not count as a running ListOffsets request, whose
// number is limited.
func (h *replicaHandlers) searchRemote(ctx context.Context, r *server.Request, req *kmsg.ListOffsetsRequest, searches []remoteSearch) {
	cost := int64(len(r.Body) * maxCostPerByte)
	if !h.searches.Take(cost) {
		return
	}
	defer h.searches.Add(-cost)
	r.ReleaseBody()
	r.ReleaseReserved()
	timeout := maxSearchTime
	if req.Version >= firstTimeoutListOffsets && req.TimeoutMillis > 0 {
		timeout = min(timeout, time.Duration(req.TimeoutMillis)*time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		h.searchAll(ctx, req.Version, searches)
	}()
	r.Yield(func() {
		select {
		case <-done:
		case <-r.Draining():
			cancel()
			<-done
		}
	})
}

// searchAll runs the searches, at most maxSearches at a time, and writes their results into the response.
func (h *replicaHandlers) searchAll(ctx context.Context, version int16, searches []remoteSearch) {
	var all sync.WaitGroup
	slots := budget.NewSlots(maxSearches)
	for _, s := range searches {
		if err := slots.Acquire(ctx); err != nil {
			s.out.ErrorCode = h.codes.of(err)
			continue
		}
		all.Go(func() {
			defer slots.Release()
			found, err := s.partition.SearchOffsets(ctx, s.request)
			setListedOffset(s.out, found)
			s.out.ErrorCode = h.listOffsetsCode(version, err)
		})
	}
	all.Wait()
}
