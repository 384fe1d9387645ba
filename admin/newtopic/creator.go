// Package newtopic creates the topics that relay topics and queues need.
package newtopic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/copytopic"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Size is the size of a new topic. −1 is the brokers' default.
type Size struct {
	Partitions int32
	Replicas   int16
}

// Creator creates the topics of the commands for relays and queues.
type Creator struct {
	Cluster *kgo.Client
	Out     io.Writer
	Size    Size
}

// SpecialTopicError is an internal topic or a relay topic where an ordinary one is needed.
type SpecialTopicError struct {
	Name     string
	Internal bool
}

func (e *SpecialTopicError) Error() string {
	if e.Internal {
		return fmt.Sprintf("topic %s is internal, and cannot get copies", e.Name)
	}
	return fmt.Sprintf("topic %s is a relay topic, and cannot get copies: relay topics do not form chains", e.Name)
}

// Missing returns those of the topics that do not exist. It returns an error if one cannot get copies.
func (c Creator) Missing(ctx context.Context, names []string) (missing []string, err error) {
	q, err := admin.NewTopicQuery(ctx, c.Cluster, names...)
	if err != nil {
		return nil, err
	}
	for _, t := range q.Metadata.Topics {
		switch name := text.OrEmpty(t.Topic); {
		case t.IsInternal || protocol.IsOwnTopic(name): // also if it does not exist yet
			return nil, &SpecialTopicError{Name: name, Internal: true}
		case t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			missing = append(missing, name)
		case t.ErrorCode != 0 && len(t.Partitions) == 0:
			return nil, explain.For(kerr.ErrorForCode(t.ErrorCode), "", "topic %s", name)
		}
	}
	// If the user may not read the settings, the brokers refuse a relay topic later.
	if relays, _ := admin.RelaySettings(ctx, q); len(relays) > 0 {
		return nil, &SpecialTopicError{Name: relays[0].Name}
	}
	slices.Sort(missing)
	return missing, nil
}

// Validate asks the brokers whether they would create these ordinary topics with configs, and then the relay topic,
// unless relayConfigs is nil. Within one request, a relay topic may name the topics before it.
func (c Creator) Validate(ctx context.Context, names []string, configs map[string]string, relay string, relayConfigs map[string]string) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = true
	add := func(name string, configs map[string]string) {
		t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: c.Size.Partitions, ReplicationFactor: c.Size.Replicas}
		for name, value := range configs {
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
		req.Topics = append(req.Topics, t)
	}
	for _, name := range names {
		add(name, configs)
	}
	if relayConfigs != nil {
		add(relay, relayConfigs)
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, c.Cluster)
	if err != nil {
		return err
	}
	errs := map[string]error{}
	for _, t := range resp.Topics {
		errs[t.Topic] = explain.Code(t.ErrorCode, t.ErrorMessage, "topic %s", t.Topic)
	}
	for _, t := range req.Topics { // a later error may only follow from the first
		err := errs[t.Topic]
		if errors.Is(err, kerr.TopicAlreadyExists) && slices.Contains(names, t.Topic) {
			continue // the topic is so new that the first broker did not know it
		}
		if errors.Is(err, explain.ErrNoRelaySupport) {
			return fmt.Errorf("topic %s: the controller does not support relay topics; every broker must run a current release of Gracchus", t.Topic)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Create creates a topic. kind is its name in the output.
func (c Creator) Create(ctx context.Context, kind, name string, configs map[string]string) error {
	results, err := kadm.NewClient(c.Cluster).CreateTopics(ctx, c.Size.Partitions, c.Size.Replicas, pointers(configs), name)
	if err != nil {
		return err
	}
	r := results[name]
	if r.Err != nil {
		return explain.For(r.Err, r.ErrMessage, "topic %s", name)
	}
	fmt.Fprintf(c.Out, "created %s %s%s\n", kind, name, SizeText(r))
	return nil
}

// CreateAll creates ordinary topics, and waits until the brokers know them. Somebody else may have been faster.
func (c Creator) CreateAll(ctx context.Context, names []string, configs map[string]string) error {
	for _, name := range names {
		if err := c.Create(ctx, "topic", name, configs); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	Await(ctx, c.Cluster, names)
	return nil
}

// Await waits a few seconds at most until each broker knows the leaders of new topics.
func Await(ctx context.Context, client *kgo.Client, names []string) {
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, admin.CreationWait)
	defer cancel()
	all, err := admin.Metadata(ctx, client, names...)
	if err != nil {
		return
	}
	unknown := func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
	}
	for _, b := range all.Brokers {
		for {
			own, err := admin.Metadata(ctx, client.Broker(int(b.NodeID)), names...)
			if err != nil || !slices.ContainsFunc(own.Topics, unknown) || async.Sleep(ctx, 20*time.Millisecond) != nil {
				break
			}
		}
	}
	// The client has cached the first response, which may lack the topics. Those of single brokers do not replace it.
	_, _ = admin.Metadata(ctx, client, names...)
}

// pointers returns settings in the form that package kadm takes.
func pointers(values map[string]string) map[string]*string {
	all := map[string]*string{}
	for name, value := range values {
		all[name] = &value
	}
	return all
}

// ForTargets returns the creator and the settings of new topics that get the copies of an existing relay topic.
// planned has settings that the relay topic is about to get.
func (c Creator) ForTargets(ctx context.Context, relay string, planned map[string]string) (Creator, map[string]string, error) {
	described, err := admin.TopicResource(relay).Describe(ctx, c.Cluster)
	if err != nil {
		return c, nil, err
	}
	own := map[string]string{}
	for _, v := range described {
		if v.Source == kmsg.ConfigSourceDynamicTopicConfig {
			own[v.Name] = v.Text()
		}
	}
	maps.Copy(own, planned)
	if c.Size.Replicas < 0 {
		metadata, err := admin.Metadata(ctx, c.Cluster, relay)
		if err != nil {
			return c, nil, err
		}
		for _, t := range metadata.Topics {
			if len(t.Partitions) > 0 {
				c.Size.Replicas = int16(fewestReplicas(t.Partitions))
			}
		}
	}
	return c, copytopic.Inherit(own, int(c.Size.Replicas)), nil
}

// SizeText describes a new topic. Brokers before Kafka 2.4 do not tell its size.
func SizeText(r kadm.CreateTopicResponse) string {
	if r.NumPartitions <= 0 {
		return ""
	}
	return fmt.Sprintf(" with %s and %s", text.Count(int(r.NumPartitions), "partition"), text.Count(int(r.ReplicationFactor), "replica"))
}
