package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// This file reads only the settings that the caller names, with DescribeConfigs requests. That keeps the responses about many
// topics small. The error of a single topic stays in the ErrorCode of its result.

// describeTopics returns the named settings of each topic, or all its settings if none is named. After an error, it
// returns what it has got so far.
func describeTopics(
	ctx context.Context, broker kmsg.Requestor, topics []string, settings ...string,
) (map[string]kmsg.DescribeConfigsResponseResource, error) {
	return report.Describe(ctx, broker.Request, kmsg.ConfigResourceTypeTopic, topics, settings)
}

// describeTopicsIf is like describeTopics, but keeps only the topics for which keep returns true, and those with an error.
func describeTopicsIf(
	ctx context.Context, broker kmsg.Requestor, topics []string, keep func(kmsg.DescribeConfigsResponseResource) bool, settings ...string,
) (map[string]kmsg.DescribeConfigsResponseResource, error) {
	found := map[string]kmsg.DescribeConfigsResponseResource{}
	visit := func(r kmsg.DescribeConfigsResponseResource) {
		if r.ErrorCode != 0 || keep(r) {
			found[r.ResourceName] = r
		}
	}
	err := report.Each(ctx, broker.Request, kmsg.ConfigResourceTypeTopic, topics, settings, visit)
	return found, err
}

// valuesOf returns the settings of a resource by name. A hidden value is "".
func valuesOf(r kmsg.DescribeConfigsResponseResource) map[string]string {
	values := make(map[string]string, len(r.Configs))
	for _, c := range r.Configs {
		values[c.Name] = text.OrEmpty(c.Value)
	}
	return values
}

// TopicSettings returns the named settings of a topic, by name. It lacks those that the broker does not know.
func TopicSettings(ctx context.Context, broker kmsg.Requestor, topic string, names ...string) (map[string]string, error) {
	found, err := describeTopics(ctx, broker, []string{topic}, names...)
	if err == nil {
		err = kerr.ErrorForCode(found[topic].ErrorCode)
	}
	return valuesOf(found[topic]), err
}

// BrokerSettings asks a broker for the named settings, or for all if no name is given. id must be that broker's id.
// Otherwise the broker refuses with kerr.InvalidRequest.
func BrokerSettings(
	ctx context.Context, broker kmsg.Requestor, id int32, names ...string,
) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	name := strconv.Itoa(int(id))
	found, err := report.Describe(ctx, broker.Request, kmsg.ConfigResourceTypeBroker, []string{name}, names)
	if err == nil {
		err = kerr.ErrorForCode(found[name].ErrorCode)
	}
	return found[name].Configs, err
}

// firstTopicError returns the error of the first topic, by name, that has one. It ignores a topic that was deleted meanwhile.
func firstTopicError(resources map[string]kmsg.DescribeConfigsResponseResource) error {
	for _, name := range slices.Sorted(maps.Keys(resources)) {
		if err := kerr.ErrorForCode(resources[name].ErrorCode); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("the settings of topic %s: %w", name, err)
		}
	}
	return nil
}
