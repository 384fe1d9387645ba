package moves

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/internaltopic"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

const (
	topicConfig  = kmsg.ConfigResourceTypeTopic
	brokerConfig = kmsg.ConfigResourceTypeBroker
	allBrokers   = "" // the name of the configuration that all brokers share
)

// configs has the settings of one topic or broker, by name.
type configs map[string]kmsg.DescribeConfigsResponseResourceConfig

// describe returns the settings of resources (topics or brokers), by the resource's name. It omits topics that do not exist.
// The requests go to the parameter from, a client or a single broker. If names are given, only these settings are returned.
func (c Cluster) describe(
	ctx context.Context, from kmsg.Requestor, kind kmsg.ConfigResourceType, resources []string, names ...string,
) (map[string]configs, error) {
	all := map[string]configs{}
	for some := range progress.Chunks(ctx, "reading settings", resources, maxDescribed) {
		found, err := c.describeAtOnce(ctx, from, kind, some, names)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, found)
	}
	return all, nil
}

const maxDescribed = 1000 // resources in one request

// describeAtOnce is describe with a single request.
func (c Cluster) describeAtOnce(
	ctx context.Context, from kmsg.Requestor, kind kmsg.ConfigResourceType, resources, names []string,
) (map[string]configs, error) {
	all := map[string]configs{}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = kind == brokerConfig // a broker's value then comes with the values that it overrides
	for _, name := range resources {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: names})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		if r.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			continue
		}
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, fmt.Errorf("cannot read the configuration of %s, which needs DESCRIBE_CONFIGS: %w",
				resourceName(kind, r.ResourceName), err)
		}
		all[r.ResourceName] = configs{}
		for _, value := range r.Configs {
			all[r.ResourceName][value.Name] = value
		}
	}
	return all, nil
}

// edits has the new values of settings, by name. An empty value deletes the setting.
type edits map[string]string

// maxAltered is how many topics one request changes. Brokers write them to ZooKeeper one by one.
const maxAltered = 200

// alter changes the settings of topics or brokers. It skips topics that do not exist.
func (c Cluster) alter(ctx context.Context, kind kmsg.ConfigResourceType, changes map[string]edits) error {
	for some := range progress.Chunks(ctx, "changing settings", slices.Sorted(maps.Keys(changes)), maxAltered) {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		for _, resource := range some {
			r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: resource}
			for name, value := range changes[resource] {
				edit := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value}
				if value == "" {
					edit.Op = kmsg.IncrementalAlterConfigOpDelete
					edit.Value = nil
				}
				r.Configs = append(r.Configs, edit)
			}
			if len(r.Configs) > 0 {
				req.Resources = append(req.Resources, r)
			}
		}
		if len(req.Resources) == 0 {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, c.Timeout)
		resp, err := req.RequestWith(bounded, c.Client)
		cancel()
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if err := errorOf(r.ErrorCode, r.ErrorMessage); err != nil && r.ErrorCode != kerr.UnknownTopicOrPartition.Code {
				return fmt.Errorf("cannot change the configuration of %s, which needs ALTER_CONFIGS: %w", resourceName(kind, r.ResourceName), err)
			}
		}
	}
	return nil
}

var errNotApplied = errors.New("the brokers have not applied a change of their configuration in time")

// setSharedProperties gives properties of all brokers a value, or deletes them if value is "". It waits until all brokers show that.
func (c Cluster) setSharedProperties(ctx context.Context, names []string, value string) error {
	if len(names) == 0 {
		return nil
	}
	change := edits{}
	for _, name := range names {
		change[name] = value
	}
	if err := c.alter(ctx, brokerConfig, map[string]edits{allBrokers: change}); err != nil {
		return err
	}
	return c.awaitBrokers(ctx, func(id int32) error {
		found, err := c.describe(ctx, c.broker(id), brokerConfig, []string{allBrokers})
		if err != nil {
			return err
		}
		shouldExist := value != ""
		for _, name := range names {
			if _, exists := found[allBrokers][name]; exists != shouldExist {
				return errNotApplied
			}
		}
		return nil
	})
}

func resourceName(kind kmsg.ConfigResourceType, name string) string {
	switch {
	case kind == topicConfig:
		return "topic " + name
	case name == allBrokers:
		return "the brokers"
	}
	return "broker " + name
}

// InternalTopicChoices returns what the operator has set for the internal topics, in the properties of the running brokers.
func (c Cluster) InternalTopicChoices(ctx context.Context, s *State) (internaltopic.Choices, error) {
	choices := internaltopic.Choices{}
	for _, id := range s.ids() {
		name := strconv.Itoa(int(id))
		found, err := c.describe(ctx, c.broker(id), brokerConfig, []string{name})
		if err != nil {
			return nil, err
		}
		for _, property := range found[name] {
			if property.Source != kmsg.ConfigSourceDefaultConfig {
				choices.Add(property.Name, text.OrEmpty(property.Value))
			}
		}
	}
	return choices, nil
}

// RunsZooKeeper reports whether a broker runs the embedded ZooKeeper, which is then the cluster's only one.
func (c Cluster) RunsZooKeeper(ctx context.Context, id int32) (bool, error) {
	const setting = "zookeeper.connect"
	name := strconv.Itoa(int(id))
	found, err := c.describe(ctx, c.broker(id), brokerConfig, []string{name}, setting)
	return strings.TrimSpace(text.OrEmpty(found[name][setting].Value)) == "embedded", err
}

// Version returns the program and the version of a broker, such as "Kafka 3.9", or "" if the broker does not tell.
func (c Cluster) Version(ctx context.Context, id int32) string {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return admin.BrokerVersion(ctx, c.broker(id), id)
}
