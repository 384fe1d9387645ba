package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// This file reads all settings of resources. The functions differ in what each value comes with:
//
//   - Resource.Describe (one resource) and DescribeConfigs (several): the value in force, and where it is set.
//   - DescribeWithDefaults: in addition, the default behind the value.
//   - Resource.DescribeDocumented: in addition to both, a description of the setting.

// Resource is something that has a configuration: a topic, a group, a broker or the loggers of a broker.
type Resource struct {
	Type kmsg.ConfigResourceType
	Name string // for a broker this is its id, or "" for all brokers
}

// TopicResource returns the resource of a topic.
func TopicResource(name string) Resource { return Resource{kmsg.ConfigResourceTypeTopic, name} }

// GroupResource returns the resource of a group.
func GroupResource(name string) Resource { return Resource{kmsg.ConfigResourceTypeGroupConfig, name} }

func (r Resource) isAllBrokers() bool { return r.Type == kmsg.ConfigResourceTypeBroker && r.Name == "" }

// String returns the name for messages, such as "topic orders".
func (r Resource) String() string {
	switch {
	case r.Type == kmsg.ConfigResourceTypeTopic:
		return "topic " + r.Name
	case r.Type == kmsg.ConfigResourceTypeGroupConfig:
		return "group " + r.Name
	case r.Type == kmsg.ConfigResourceTypeBrokerLogger:
		return "loggers of broker " + r.Name
	case r.Name == "":
		return "all brokers"
	}
	return "broker " + r.Name
}

// Describe returns the configuration of the resource.
func (r Resource) Describe(ctx context.Context, from kmsg.Requestor) (ConfigValues, error) {
	all, err := DescribeConfigs(ctx, from, r.Type, []string{r.Name})
	return all[r.Name], err
}

// DescribeConfigs returns the configurations of several resources by name. After an error some are missing.
func DescribeConfigs(
	ctx context.Context, from kmsg.Requestor, kind kmsg.ConfigResourceType, names []string,
) (map[string]ConfigValues, error) {
	return describeInBatches(ctx, from, kmsg.DescribeConfigsRequest{}, kind, names)
}

// DescribeWithDefaults is like [DescribeConfigs], but each value also has its default. Resources with equal configurations
// share one ConfigValues, so the caller must not change the results.
func DescribeWithDefaults(
	ctx context.Context, from kmsg.Requestor, kind kmsg.ConfigResourceType, names []string,
) (map[string]ConfigValues, error) {
	return describeWithDefaults(ctx, from, kind, names, func(string, ConfigValue) bool { return true })
}

// describeWithDefaults is like [DescribeWithDefaults], but keeps only the values for which keep returns true. That saves memory: all
// values of one topic take about 10 KB.
func describeWithDefaults(
	ctx context.Context, from kmsg.Requestor, kind kmsg.ConfigResourceType, names []string, keep func(resource string, v ConfigValue) bool,
) (map[string]ConfigValues, error) {
	const perRequest = 500 // within the 2,000 groups that a Gracchus broker describes in one request
	all := make(map[string]ConfigValues, len(names))
	shared := sharedValues{}
	for batch := range progress.Chunks(ctx, "reading settings", names, perRequest) {
		req := kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
		err := eachConfig(ctx, from, req, kind, batch, func(resource string, values configList) {
			kept := slices.DeleteFunc(values, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
				return !keep(resource, ConfigValue(c))
			})
			all[resource] = shared.of(kept)
		})
		if err != nil {
			return all, err
		}
	}
	return all, nil
}

// DescribeDocumented is like [Resource.Describe], but each value also has its default and its description.
func (r Resource) DescribeDocumented(ctx context.Context, from kmsg.Requestor) (ConfigValues, error) {
	req := kmsg.DescribeConfigsRequest{IncludeSynonyms: true, IncludeDocumentation: true}
	all, err := describeInBatches(ctx, from, req, r.Type, []string{r.Name})
	return all[r.Name], err
}

// describeInBatches reads the configurations of the named resources, in several requests if there are many. req is the template
// for these requests: it has options, but no resources. If one request fails, the others are still sent.
func describeInBatches(
	ctx context.Context, from kmsg.Requestor, req kmsg.DescribeConfigsRequest, kind kmsg.ConfigResourceType, names []string,
) (map[string]ConfigValues, error) {
	const perRequest = 1000 // also within the limit of 2,000 groups
	all := map[string]ConfigValues{}
	var errs []error
	for batch := range progress.Chunks(ctx, "reading settings", names, perRequest) {
		err := eachConfig(ctx, from, req, kind, batch, func(resource string, values configList) { all[resource] = values.byName() })
		errs = append(errs, err)
	}
	return all, errors.Join(errs...)
}

// eachConfig sends one request, and calls visit for each resource without an error.
func eachConfig(
	ctx context.Context, from kmsg.Requestor, req kmsg.DescribeConfigsRequest, kind kmsg.ConfigResourceType, names []string,
	visit func(string, configList),
) error {
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return err
	}
	return explain.Each(resp.Resources, func(r kmsg.DescribeConfigsResponseResource) error {
		if r.ErrorCode == 0 {
			visit(r.ResourceName, r.Configs)
		}
		return explain.Code(r.ErrorCode, r.ErrorMessage, "%s", Resource{kind, r.ResourceName})
	})
}
