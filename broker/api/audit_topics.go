package api

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/topicrules"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
)

// This file describes the creation, growth and deletion of topics for the audit log.

func (a auditor) createTopics(
	ctx context.Context, r *server.Request, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse, run runHandler,
) error {
	if err := run(ctx); err != nil || req.ValidateOnly {
		return err
	}
	for i, out := range resp.Topics { // the response has the order of the request
		c := a.creation(createRequest(&req.Topics[i], nil), out.ErrorCode, out.ErrorMessage)
		if isWritten := !protocol.TopicID(out.TopicID).IsZero(); isWritten {
			c.Result = audit.Done // also if the wait for its leaders has timed out
		}
		a.record(r, c)
	}
	return nil
}

func (a auditor) creation(t topics.CreateRequest, code int16, message *string) audit.Change {
	const brokerDefault = -1
	defaults := a.Settings.Broker().Topics
	if len(t.Assignment) > 0 {
		t.Partitions = int32(len(t.Assignment))
		t.ReplicationFactor = int16(len(t.Assignment[0]))
	}
	if t.Partitions == brokerDefault {
		t.Partitions = defaults.NumPartitions
	}
	if t.ReplicationFactor == brokerDefault {
		t.ReplicationFactor = defaults.DefaultReplicationFactor
	}
	values := []audit.Value{newValue("partitions", decimal(t.Partitions)), newValue("replicas", decimal(t.ReplicationFactor))}
	for _, o := range t.Configs {
		values = append(values, newValue(o.Name, shownTopicValue(o.Name, text.OrEmpty(o.Value))))
	}
	return newChange(resourceName(acl.Topic, t.Name), code, message, values...)
}

// shownTopicValue hides the value of an unknown setting, which may be a secret.
func shownTopicValue(name, value string) string {
	if !config.IsTopicConfig(name) {
		return hiddenValue
	}
	return value
}

// autoCreated records an attempt to create a topic for a Metadata request. err is the error of Topics.AutoCreate. Applications do this
// in their usual work, so the change is routine: it has a separate budget in the audit log.
func (a auditor) autoCreated(r *server.Request, name string, err error) {
	isLeftToOthers := errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, kerr.UnknownTopicOrPartition)
	if isLeftToOthers || coordinators.IsInternalTopic(name) {
		return
	}
	code, message := codeAndMessage(err)
	c := a.creation(topics.CreateRequest{Name: name, Partitions: -1, ReplicationFactor: -1}, code, message)
	c.IsRoutine = true
	a.record(r, c)
}

// createdForStreams records the attempts to create the internal topics of a streams group.
func (a auditor) createdForStreams(r *server.Request, requests []topics.CreateRequest, results []topics.CreateResult) {
	for i, result := range results {
		if errors.Is(result.Err, kerr.TopicAlreadyExists) {
			continue
		}
		if isWritten := !result.ID.IsZero(); isWritten {
			result.Err = nil // the request does not wait for leaders, so it always times out
		}
		code, message := codeAndMessage(result.Err)
		c := a.creation(requests[i], code, message)
		c.IsRoutine = true
		a.record(r, c)
	}
}

func (a auditor) createPartitions(
	ctx context.Context, r *server.Request, req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse, run runHandler,
) error {
	before := a.View.Snapshot()
	if err := run(ctx); err != nil || req.ValidateOnly {
		return err
	}
	counts := make(map[string]int32, len(req.Topics))
	for _, t := range req.Topics {
		counts[t.Topic] = t.Count
	}
	for _, out := range resp.Topics {
		v := newValue("partitions", decimal(counts[out.Topic]))
		if t, exists := before.Topic(out.Topic); exists {
			v.Old = new(decimal(len(t.Partitions)))
		}
		a.record(r, newChange(resourceName(acl.Topic, out.Topic), out.ErrorCode, out.ErrorMessage, v))
	}
	return nil
}

func (a auditor) deleteTopics(
	ctx context.Context, r *server.Request, req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse, run runHandler,
) error {
	before := a.View.Snapshot()
	names := slices.Clone(req.TopicNames) // has the order of the response
	for _, t := range req.Topics {
		names = append(names, nameToDelete(before, t))
	}
	old := a.topicsToDelete(ctx, r, before, names)
	if err := run(ctx); err != nil {
		return err
	}
	isRecorded := make(map[string]bool, len(names))
	for i, out := range resp.Topics {
		c := newChange(resourceName(acl.Topic, names[i]), out.ErrorCode, out.ErrorMessage)
		if c.Result != audit.Refused {
			if isRecorded[names[i]] { // the request repeats the topic
				continue
			}
			isRecorded[names[i]] = true
			c.Values = old[names[i]]
		}
		a.record(r, c)
	}
	return nil
}

// nameToDelete returns the name of a topic, or its id if that is unknown.
func nameToDelete(s *cluster.Snapshot, t kmsg.DeleteTopicsRequestTopic) string {
	if t.Topic != nil {
		return *t.Topic
	}
	if known, exists := s.TopicByID(t.TopicID); exists {
		return known.Name
	}
	return protocol.TopicID(t.TopicID).String()
}

// topicsToDelete returns the values with which an operator can create the topics again. It asks ZooKeeper only about topics that the
// sender may delete.
func (a auditor) topicsToDelete(ctx context.Context, r *server.Request, s *cluster.Snapshot, names []string) map[string][]audit.Value {
	if _, isController := a.Controller.Active(); !isController {
		return nil
	}
	old := map[string][]audit.Value{}
	var found []string
	for _, name := range lists.Distinct(names) {
		t, exists := s.Topic(name)
		if !exists || !r.Allows(acl.Delete, acl.Topic, name) {
			continue
		}
		found = append(found, name)
		old[name] = []audit.Value{oldValue("id", t.ID.String()), oldValue("partitions", decimal(len(t.Partitions)))}
		if len(t.Partitions) > 0 {
			old[name] = append(old[name], oldValue("replicas", decimal(len(t.Partitions[0].Replicas))))
		}
	}
	if len(found) == 0 {
		return nil
	}
	entries, err := a.Topics.Configs(ctx, found)
	for i, name := range found {
		if err != nil || entries[i].Err != nil {
			old[name] = append(old[name], oldValue("settings", "(unknown)"))
			continue
		}
		settings := entries[i].Values
		for _, setting := range slices.Sorted(maps.Keys(settings)) {
			old[name] = append(old[name], oldValue(setting, shownTopicValue(setting, settings[setting])))
		}
	}
	return old
}

func (a auditor) deleteRecords(
	ctx context.Context, r *server.Request, req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse, run runHandler,
) error {
	before := map[protocol.TopicPartition]int64{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if log, exists := a.Store.Log(tp); exists {
				before[tp] = log.StartOffset()
			}
		}
	}
	if err := run(ctx); err != nil {
		return err
	}
	for i, t := range resp.Topics { // the response has the order of the request
		for j, out := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.Topic, Partition: out.Partition}
			c := newChange(partitionResource(tp), out.ErrorCode, nil)
			v := newValue("start.offset", decimal(req.Topics[i].Partitions[j].Offset))
			old, wasKnown := before[tp]
			if wasKnown {
				v.Old = new(decimal(old))
			}
			if log, exists := a.Store.Log(tp); exists && wasKnown && c.Result != audit.Refused {
				start := log.StartOffset()
				if start == old { // no record was deleted
					continue
				}
				v.New = new(decimal(start))
			}
			c.Values = []audit.Value{v}
			c.IsRoutine = topicrules.IsRepartitionName(t.Topic) // Kafka Streams trims these topics all the time
			a.record(r, c)
		}
	}
	return nil
}
