package admin

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// AskAll calls ask for all keys at the same time. It returns the results and the errors in the order of the keys.
func AskAll[K, R any](keys []K, ask func(K) (R, error)) ([]R, []error) {
	results := make([]R, len(keys))
	errs := make([]error, len(keys))
	var asking sync.WaitGroup
	for i, key := range keys {
		asking.Go(func() { results[i], errs[i] = ask(key) })
	}
	asking.Wait()
	return results, errs
}

func firstNonNil(errs []error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// entriesInFlight limits the partitions, or other entries, of the responses for which [AskInTurns] waits. Each takes
// some hundred bytes while it is decoded.
const entriesInFlight = 60_000

// turnLimit is how long one request of AskInTurns may keep the others waiting. After that, it no longer counts towards
// entriesInFlight: a broker that does not respond takes no memory, and the timeouts of several such brokers must not add up.
const turnLimit = time.Second

// AskInTurns is like [AskAll], but limits the memory for responses that grow with the cluster. entries(key) is the number of
// partitions, or other entries, in the response for a key. If their total is large, AskInTurns asks for only some keys at a
// time, and reports its progress with the text `what`. The function ask should reduce the response to a smaller result.
func AskInTurns[K, R any](ctx context.Context, what string, keys []K, entries func(K) int, ask func(K) (R, error)) ([]R, []error) {
	total := 0
	for _, key := range keys {
		total += entries(key)
	}
	if total <= entriesInFlight {
		return AskAll(keys, ask)
	}
	room := budget.NewWeighted(entriesInFlight)
	var done atomic.Int64
	return AskAll(keys, func(key K) (result R, err error) {
		if err := ctx.Err(); err != nil {
			return result, err
		}
		weight, err := room.Acquire(ctx, int64(entries(key)))
		if err != nil {
			return result, err
		}
		// The weight is released once: when this function returns, or after turnLimit if that comes first.
		endTurn := async.AtLatest(turnLimit, func() { room.Release(weight) })
		defer endTurn()
		result, err = ask(key)
		progress.Report(ctx, progress.Step{What: what, Done: int(done.Add(1)), Total: len(keys)})
		return result, err
	})
}

// ReplicaCounts returns the number of replicas on each broker.
func ReplicaCounts(metadata *kmsg.MetadataResponse) map[int32]int {
	counts := map[int32]int{}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				counts[id]++
			}
		}
	}
	return counts
}

// Metadata asks for the brokers and the named topics. Without names it asks for all topics. It creates none.
func Metadata(ctx context.Context, from kmsg.Requestor, topics ...string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range lists.Distinct(topics) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	// The client library, kgo, caches the responses to Metadata requests. That is fine for a few named topics. A request for all
	// topics, or for more than mostCached, bypasses the cache to save memory.
	const mostCached = 1000
	if len(topics) > 0 && len(topics) <= mostCached {
		return req.RequestWith(ctx, from)
	}
	resp, err := from.Request(ctx, uncached{req})
	metadata, _ := resp.(*kmsg.MetadataResponse)
	return metadata, err
}

// uncached hides the type of a Metadata request from kgo, which would otherwise cache two more copies of each partition.
type uncached struct{ *kmsg.MetadataRequest }

// Brokers is like [Metadata], but it asks for no topic.
func Brokers(ctx context.Context, from kmsg.Requestor) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would mean all
	return req.RequestWith(ctx, from)
}

// Address returns the host and the port of a broker.
func Address(b kmsg.MetadataResponseBroker) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}

// BrokerIDs returns the ids of the brokers that are alive, sorted.
func BrokerIDs(metadata *kmsg.MetadataResponse) (ids []int32) {
	for _, b := range metadata.Brokers {
		ids = append(ids, b.NodeID)
	}
	slices.Sort(ids)
	return ids
}
