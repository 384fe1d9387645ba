package admin

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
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

// Metadata asks for the brokers and the named topics. Without names it asks for all topics. It creates none.
func Metadata(ctx context.Context, from kmsg.Requestor, topics ...string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(topics))) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return req.RequestWith(ctx, from)
}

// Brokers is like [Metadata], but it asks for no topic.
func Brokers(ctx context.Context, from kmsg.Requestor) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would mean all
	return req.RequestWith(ctx, from)
}

// BrokerIDs returns the ids of the brokers that are alive, sorted.
func BrokerIDs(metadata *kmsg.MetadataResponse) (ids []int32) {
	for _, b := range metadata.Brokers {
		ids = append(ids, b.NodeID)
	}
	slices.Sort(ids)
	return ids
}
