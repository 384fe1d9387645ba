// Package setup creates and deletes the topics of a scenario, and waits for the coordinators of its groups.
package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

func WithAdmin(addr string, do func(ctx context.Context, admin *kadm.Client) error) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Admin)
	defer cancel()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(int32(timeout.Admin.Milliseconds()))
	return do(ctx, admin)
}

// CreateTopics creates topics with the brokers' default replication factor.
func CreateTopics(addr string, partitions int, topics ...string) error {
	return WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		created, err := admin.CreateTopics(ctx, int32(partitions), -1, nil, topics...)
		return errors.Join(err, created.Error())
	})
}

// CreateTopicWith is CreateTopics for a topic with its own configuration.
func CreateTopicWith(addr string, partitions int, topic string, config map[string]string) error {
	values := map[string]*string{}
	for name, value := range config {
		values[name] = &value
	}
	return WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		_, err := admin.CreateTopic(ctx, int32(partitions), -1, values, topic)
		return err
	})
}

func SetTopicConfig(addr, topic, name, value string) error {
	return WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
		for _, a := range altered {
			err = errors.Join(err, a.Err)
		}
		if err != nil {
			return fmt.Errorf("set %s=%s for %s: %w", name, value, topic, err)
		}
		return nil
	})
}

func DeleteTopics(addr string, topics ...string) error {
	return WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		deleted, err := admin.DeleteTopics(ctx, topics...)
		return errors.Join(err, deleted.Error())
	})
}

func ElectPreferred(ctx context.Context, admin *kadm.Client) error {
	_, err := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
	return err
}

// RecordsIn returns the number of records in each topic, including transaction markers.
func RecordsIn(addr string, topics ...string) ([]int64, error) {
	sums := make([]int64, len(topics))
	err := WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		ends, err := admin.ListEndOffsets(ctx, topics...)
		if err := errors.Join(err, ends.Error()); err != nil {
			return err
		}
		ends.Each(func(o kadm.ListedOffset) { sums[slices.Index(topics, o.Topic)] += o.Offset })
		return nil
	})
	return sums, err
}

// ManyTopics is the number of topics that share the partitions equally.
const ManyTopics = 20

type ManyPartitions struct {
	Topics []string
	Each   int
}

func (p ManyPartitions) Count() int { return len(p.Topics) * p.Each }
