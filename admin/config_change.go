package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
)

// ConfigChange sets and deletes settings of one resource.
type ConfigChange struct {
	Resource Resource
	Set      []Property
	Remove   []string
}

// names returns the settings that the change sets or deletes, sorted.
func (c ConfigChange) names() []string {
	names := slices.Clone(c.Remove)
	for _, p := range c.Set {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AlterAll applies the changes of several resources with one request. With validateOnly, it only asks whether the brokers
// would accept them. errs has the result of each change. Even if err is not nil, some changes may have been applied.
func AlterAll(ctx context.Context, cl kmsg.Requestor, changes []ConfigChange, validateOnly bool) (errs []error, err error) {
	if len(changes) == 0 {
		return nil, nil
	}
	if validateOnly { // the fallback for old brokers below cannot validate: it would apply the changes
		return alterIncrementally(ctx, cl, changes, validateOnly)
	}
	const firstVersion = 0
	incremental, err := supports(ctx, cl, kmsg.IncrementalAlterConfigs, firstVersion)
	if err != nil {
		return nil, err
	}
	if incremental {
		return alterIncrementally(ctx, cl, changes, validateOnly)
	}
	// Brokers before Kafka 2.3 can only replace the whole configuration of a resource. That takes separate requests for each change.
	errs = make([]error, len(changes))
	for i, c := range changes {
		if c.Resource.Type == kmsg.ConfigResourceTypeBrokerLogger {
			errs[i] = fmt.Errorf("%s: the brokers are older than Kafka 2.4 and cannot change log levels", c.Resource)
			continue
		}
		errs[i] = c.Resource.Replace(ctx, cl, c.Set, c.Remove)
	}
	return errs, nil
}

func alterIncrementally(ctx context.Context, cl kmsg.Requestor, changes []ConfigChange, validateOnly bool) ([]error, error) {
	req := kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly}
	for _, c := range changes {
		req.Resources = append(req.Resources, c.operations())
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	results := map[Resource]error{}
	for _, r := range resp.Resources {
		resource := Resource{r.ResourceType, r.ResourceName}
		results[resource] = explain.Code(r.ErrorCode, r.ErrorMessage, "%s", resource)
	}
	errs := make([]error, len(changes))
	for i, c := range changes {
		result, responded := results[c.Resource]
		if !responded {
			result = fmt.Errorf("%s: the broker has not responded for it", c.Resource)
		}
		errs[i] = result
	}
	return errs, nil
}

func (c ConfigChange) operations() kmsg.IncrementalAlterConfigsRequestResource {
	type operation = kmsg.IncrementalAlterConfigsRequestResourceConfig
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: c.Resource.Type, ResourceName: c.Resource.Name}
	for _, p := range c.Set {
		r.Configs = append(r.Configs, operation{Name: p.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &p.Value})
	}
	for _, name := range c.Remove {
		r.Configs = append(r.Configs, operation{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	return r
}

// onlyResult merges the two results of AlterAll into one error, for a call with a single change.
func onlyResult(errs []error, err error) error {
	if err != nil {
		return err
	}
	return errs[0]
}
