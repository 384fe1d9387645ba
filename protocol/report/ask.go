package report

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// maxResources is how many resources one request names.
const maxResources = 1000

var (
	// ErrMissing means that a broker has responded without the report.
	ErrMissing = errors.New("the response lacks the report")
	// ErrNotDescribed means that the response lacks the whole resource. It wraps ErrMissing.
	ErrNotDescribed = fmt.Errorf("%w and its resource", ErrMissing)
)

// Send sends a request to one broker.
type Send func(context.Context, kmsg.Request) (kmsg.Response, error)

// Result is the report on one resource.
type Result[T any] struct {
	Report T
	Err    error // of the request, of the resource or of the decoder, or ErrMissing
}

// Ask asks a broker for the report with this name, and decodes it into a T. resources are the names of brokers, topics or
// groups, as kind says. Ask returns a result for each of them.
func Ask[T any](ctx context.Context, send Send, kind kmsg.ConfigResourceType, name string, resources ...string) map[string]Result[T] {
	results := make(map[string]Result[T], len(resources))
	for _, resource := range resources {
		results[resource] = Result[T]{Err: ErrNotDescribed} // stays if no response has the resource
	}
	err := Each(ctx, send, kind, resources, []string{name}, func(r kmsg.DescribeConfigsResponseResource) {
		if _, asked := results[r.ResourceName]; asked {
			results[r.ResourceName] = decode[T](&r, name)
		}
	})
	// After a failed request, the resources that were not answered get its error.
	for resource, result := range results {
		if err != nil && errors.Is(result.Err, ErrNotDescribed) {
			results[resource] = Result[T]{Err: err}
		}
	}
	return results
}

// AskBrokers is like Ask, but asks several brokers concurrently. The function "to" returns the Send for a broker.
// resources and the result are indexed by broker.
func AskBrokers[T any](
	ctx context.Context, to func(broker int32) Send, kind kmsg.ConfigResourceType, name string, resources map[int32][]string,
) map[int32]map[string]Result[T] {
	all := make(map[int32]map[string]Result[T], len(resources))
	var mu sync.Mutex
	var asking sync.WaitGroup
	for broker, own := range resources {
		asking.Go(func() {
			results := Ask[T](ctx, to(broker), kind, name, own...)
			mu.Lock()
			defer mu.Unlock()
			all[broker] = results
		})
	}
	asking.Wait()
	return all
}

// Describe returns the named settings or reports by resource. Without names, it returns all settings. After an
// error, it returns what it has got so far.
func Describe(
	ctx context.Context, send Send, kind kmsg.ConfigResourceType, resources, names []string,
) (map[string]kmsg.DescribeConfigsResponseResource, error) {
	found := map[string]kmsg.DescribeConfigsResponseResource{}
	err := Each(ctx, send, kind, resources, names, func(r kmsg.DescribeConfigsResponseResource) { found[r.ResourceName] = r })
	return found, err
}

// Each is like Describe, but calls visit for each resource and keeps none. It sends one request for every maxResources
// resources, and reports its progress through ctx.
func Each(
	ctx context.Context, send Send, kind kmsg.ConfigResourceType, resources, names []string,
	visit func(kmsg.DescribeConfigsResponseResource),
) error {
	for batch := range progress.Chunks(ctx, "reading settings", resources, maxResources) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, resource := range batch {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kind,
				ResourceName: resource,
				ConfigNames:  names,
			})
		}
		resp, err := send(ctx, req)
		if err != nil {
			return err
		}
		for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
			visit(r)
		}
	}
	return nil
}

// decode finds the report with this name among the settings of a resource, and decodes its JSON.
func decode[T any](r *kmsg.DescribeConfigsResponseResource, name string) (result Result[T]) {
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return Result[T]{Err: err}
	}
	for _, c := range r.Configs {
		if c.Name == name && c.Value != nil {
			result.Err = json.Unmarshal([]byte(*c.Value), &result.Report)
			return result
		}
	}
	return Result[T]{Err: ErrMissing}
}
