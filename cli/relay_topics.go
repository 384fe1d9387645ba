package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/facts"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// topicSize has the flags for the size of the topics that a command for relays or queues creates. −1 is the brokers' default.
type topicSize struct {
	partitions int32
	replicas   int16
}

func (s *topicSize) add(cmd *cobra.Command) {
	cmd.Flags().Int32VarP(&s.partitions, "partitions", "p", -1, "number of partitions of each new topic")
	cmd.Flags().Int16VarP(&s.replicas, "replication-factor", "r", -1, "number of replicas of each partition")
}

func (s *topicSize) check(cmd *cobra.Command) error {
	if cmd.Flags().Changed("partitions") && s.partitions < 1 {
		return usageError("--partitions %d is not accepted; it takes a number from 1", s.partitions)
	}
	if cmd.Flags().Changed("replication-factor") && s.replicas < 1 {
		return usageError("--replication-factor %d is not accepted; it takes a number from 1", s.replicas)
	}
	return nil
}

// topicCreator creates the topics of the commands for relays and queues.
type topicCreator struct {
	cl   cluster
	out  io.Writer
	size topicSize
}

// specialTopicError is an internal topic or a relay topic where an ordinary one is needed.
type specialTopicError struct {
	name     string
	internal bool
}

func (e *specialTopicError) Error() string {
	if e.internal {
		return fmt.Sprintf("topic %s is internal, and cannot get copies", e.name)
	}
	return fmt.Sprintf("topic %s is a relay topic, and cannot get copies: relay topics do not form chains", e.name)
}

// missing returns those of the topics that do not exist. It returns an error if one cannot get copies.
func (c topicCreator) missing(ctx context.Context, names []string) (missing []string, err error) {
	q, err := relayQuery(ctx, c.cl, names)
	if err != nil {
		return nil, err
	}
	for _, t := range q.Metadata.Topics {
		switch name := message(t.Topic); {
		case t.IsInternal: // also if it does not exist yet
			return nil, &specialTopicError{name: name, internal: true}
		case t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			missing = append(missing, name)
		case t.ErrorCode != 0 && len(t.Partitions) == 0:
			return nil, explained(kerr.ErrorForCode(t.ErrorCode), "", "topic %s", name)
		}
	}
	// If the user may not read the settings, the brokers refuse a relay topic later.
	if relays, _ := facts.RelaySettings(ctx, q); len(relays) > 0 {
		return nil, &specialTopicError{name: relays[0].Name}
	}
	slices.Sort(missing)
	return missing, nil
}

// validate asks the brokers whether they would create these ordinary topics with configs, and then the relay topic,
// unless relayConfigs is nil. Within one request, a relay topic may name the topics before it.
func (c topicCreator) validate(ctx context.Context, names []string, configs map[string]string, relay string, relayConfigs map[string]string) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = true
	add := func(name string, configs map[string]string) {
		t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: c.size.partitions, ReplicationFactor: c.size.replicas}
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
	resp, err := req.RequestWith(ctx, c.cl)
	if err != nil {
		return err
	}
	errs := map[string]error{}
	for _, t := range resp.Topics {
		errs[t.Topic] = explainedCode(t.ErrorCode, t.ErrorMessage, "topic %s", t.Topic)
	}
	for _, t := range req.Topics { // a later error may only follow from the first
		err := errs[t.Topic]
		if errors.Is(err, kerr.TopicAlreadyExists) && slices.Contains(names, t.Topic) {
			continue // the topic is so new that the first broker did not know it
		}
		if errors.Is(err, kerr.InvalidConfig) && strings.Contains(err.Error(), "Unknown topic config name: "+relayconfig.Prefix) {
			return fmt.Errorf("topic %s: the controller does not support relay topics; every broker must run a current release of Gracchus", t.Topic)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// create creates a topic. kind is its name in the output.
func (c topicCreator) create(ctx context.Context, kind, name string, configs map[string]string) error {
	results, err := c.cl.admin.CreateTopics(ctx, c.size.partitions, c.size.replicas, pointers(configs), name)
	if err != nil {
		return err
	}
	r := results[name]
	if r.Err != nil {
		return explained(r.Err, r.ErrMessage, "topic %s", name)
	}
	fmt.Fprintf(c.out, "created %s %s%s\n", kind, name, size(r))
	return nil
}

// createAll creates ordinary topics, and waits until the brokers know them. Somebody else may have been faster.
func (c topicCreator) createAll(ctx context.Context, names []string, configs map[string]string) error {
	for _, name := range names {
		if err := c.create(ctx, "topic", name, configs); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	c.await(ctx, names)
	return nil
}

// await waits a few seconds at most until each broker knows the leaders of new topics.
func (c topicCreator) await(ctx context.Context, names []string) {
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, creationWait)
	defer cancel()
	all, err := metadataOf(ctx, c.cl, names)
	if err != nil {
		return
	}
	unknown := func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
	}
	for _, b := range all.Brokers {
		for {
			own, err := metadataOf(ctx, c.cl.Broker(int(b.NodeID)), names)
			if err != nil || !slices.ContainsFunc(own.Topics, unknown) || client.Pause(ctx, 20*time.Millisecond) != nil {
				break
			}
		}
	}
	// The client has cached the first response, which may lack the topics. Those of single brokers do not replace it.
	_, _ = metadataOf(ctx, c.cl, names)
}

func pointers(values map[string]string) map[string]*string {
	all := map[string]*string{}
	for name, value := range values {
		all[name] = &value
	}
	return all
}
