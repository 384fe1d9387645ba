package admin

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// Partitions returns the partitions of a Metadata response, sorted, with the facts that a diagnosis needs. If a replica is not in
// sync, it also asks for the reassignments: a replica that a reassignment adds is still catching up, which is no fault. If the
// user may not see reassignments, such a replica looks like any other that is out of sync.
//
// It reads the topics' settings, such as min.insync.replicas, from settingsFrom. That should be one broker that is known to
// respond, because a whole client would spread the many requests over all brokers, including dead ones. The error says why the
// settings of some topics are unknown. The partitions are returned all the same.
//
// The iterator builds each partition from the response when it is needed, so that even a million partitions take no extra
// memory.
func Partitions(
	ctx context.Context, client, settingsFrom kmsg.Requestor, metadata *kmsg.MetadataResponse,
) (iter.Seq[diagnose.Partition], error) {
	var l partitionList
	lacksReplicas := false
	for i := range metadata.Topics {
		if t := &metadata.Topics[i]; t.Topic != nil && t.ErrorCode == 0 {
			l.topics = append(l.topics, t)
			lacksReplicas = lacksReplicas || slices.ContainsFunc(t.Partitions, isUnderReplicated)
		}
	}
	// Brokers list the topics in different orders. A reported problem names only its first few partitions, so the order must be fixed.
	slices.SortFunc(l.topics, func(a, b *kmsg.MetadataResponseTopic) int { return cmp.Compare(*a.Topic, *b.Topic) })
	var asking sync.WaitGroup
	if lacksReplicas {
		asking.Go(func() { l.adding, _ = reassignments(ctx, client) })
	}
	settingsErr := l.readSettings(ctx, settingsFrom)
	asking.Wait()
	// A broker that runs without tiered storage refuses the replicas of tiered topics. Ask each suspect whether it has tiered storage.
	l.withoutTiering = brokersWithoutTiering(ctx, client, l.suspects(BrokerIDs(metadata)))
	return l.each, settingsErr
}

func isUnderReplicated(p kmsg.MetadataResponseTopicPartition) bool {
	return len(p.ISR) < len(p.Replicas)
}

// partitionList has the topics of a Metadata response, and what explains the state of their partitions.
type partitionList struct {
	topics         []*kmsg.MetadataResponseTopic // sorted
	settings       map[string]partitionSettings
	adding         map[topicPartition][]int32 // the replicas that reassignments add
	withoutTiering []int32                    // the brokers that run without tiered storage
}

type partitionSettings struct {
	minISR    int  // 0 means unknown
	ownMinISR bool // the topic does not inherit minISR
	tiered    bool
}

func (l *partitionList) each(yield func(diagnose.Partition) bool) {
	var sorted []kmsg.MetadataResponseTopicPartition // sort a copy, because other goroutines read the response
	for _, t := range l.topics {
		sorted = append(sorted[:0], t.Partitions...)
		slices.SortFunc(sorted, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		settings := l.settings[*t.Topic]
		for _, p := range sorted {
			found := diagnose.Partition{
				Topic:     *t.Topic,
				ID:        p.Partition,
				Leader:    p.Leader,
				Replicas:  p.Replicas,
				ISR:       p.ISR,
				Offline:   p.OfflineReplicas,
				MinISR:    settings.minISR,
				OwnMinISR: settings.ownMinISR,
				Tiered:    settings.tiered,
				Adding:    l.adding[topicPartition{*t.Topic, p.Partition}],
			}
			for _, id := range l.withoutTiering {
				if settings.tiered && slices.Contains(p.Replicas, id) {
					found.Refused = append(found.Refused, id)
				}
			}
			if !yield(found) {
				return
			}
		}
	}
}

// readSettings fills l.settings. It returns the first error of a topic, or else that of the requests.
func (l *partitionList) readSettings(ctx context.Context, from kmsg.Requestor) error {
	const property = "min.insync.replicas"
	names := make([]string, len(l.topics))
	for i, t := range l.topics {
		names[i] = *t.Topic
	}
	l.settings = make(map[string]partitionSettings, len(names))
	isOwnMinISR := func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		return c.Name == property && c.Source == kmsg.ConfigSourceDynamicTopicConfig
	}
	var refusal error
	wanted := []string{property, remoteconfig.TopicEnable}
	err := report.Each(ctx, from.Request, kmsg.ConfigResourceTypeTopic, names, wanted, func(r kmsg.DescribeConfigsResponseResource) {
		deletedMeanwhile := r.ErrorCode == kerr.UnknownTopicOrPartition.Code // that is no error
		if refusal == nil && !deletedMeanwhile {
			refusal = kerr.ErrorForCode(r.ErrorCode)
		}
		values := valuesOf(r)
		minISR, _ := strconv.Atoi(values[property])
		l.settings[r.ResourceName] = partitionSettings{
			minISR:    minISR,
			ownMinISR: slices.ContainsFunc(r.Configs, isOwnMinISR),
			tiered:    strings.EqualFold(values[remoteconfig.TopicEnable], "true"),
		}
	})
	if refusal != nil {
		return refusal
	}
	return err
}

// suspects returns the running brokers that have an offline replica of a tiered partition. Such a broker may lack tiered
// storage, which looks like a failed disk to the controller.
func (l *partitionList) suspects(running []int32) []int32 {
	offline := map[int32]bool{}
	for _, t := range l.topics {
		if !l.settings[*t.Topic].tiered {
			continue
		}
		for _, p := range t.Partitions {
			for _, id := range p.OfflineReplicas {
				offline[id] = true
			}
		}
	}
	return slices.DeleteFunc(running, func(id int32) bool { return !offline[id] })
}

// reassignments returns the replicas that reassignments add. It has an entry for each partition that is moving.
func reassignments(ctx context.Context, client kmsg.Requestor) (map[topicPartition][]int32, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = 1000
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	adding := map[topicPartition][]int32{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			adding[topicPartition{t.Topic, p.Partition}] = p.AddingReplicas
		}
	}
	return adding, kerr.ErrorForCode(resp.ErrorCode)
}
