package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// ReplicaSettings has the settings of a topic on each broker with a replica, because each has its own defaults.
// They are nil for a broker that has not responded.
type ReplicaSettings map[int32]ConfigValues

// ReplicaSettings asks the brokers of some topics of the query.
func (q TopicQuery) ReplicaSettings(ctx context.Context, wanted func(topic string) bool) map[string]ReplicaSettings {
	all, byBroker := map[string]ReplicaSettings{}, map[int32][]string{}
	for _, t := range q.Metadata.Topics {
		name := text.OrEmpty(t.Topic)
		if !wanted(name) {
			continue
		}
		all[name] = ReplicaSettings{}
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				all[name][id] = nil
			}
		}
		for id := range all[name] {
			byBroker[id] = append(byBroker[id], name)
		}
	}
	ctx, cancel := progress.WithTimeout(ctx, q.patience())
	defer cancel()
	const valuesPerTopic = 40
	ids := BrokerIDs(q.Metadata)
	found, _ := AskInTurns(ctx, "reading settings", ids, func(id int32) int { return valuesPerTopic * len(byBroker[id]) }, func(id int32) (map[string]ConfigValues, error) {
		return DescribeDefaults(ctx, q.Client.Broker(int(id)), kmsg.ConfigResourceTypeTopic, byBroker[id])
	})
	for i, id := range ids {
		for _, name := range byBroker[id] {
			all[name][id] = found[i][name]
		}
	}
	return all
}

// DataLoss is [DataLoss] for a topic on all its brokers.
func (r ReplicaSettings) DataLoss(set []Property, remove []string) map[string]string {
	ids := slices.Sorted(maps.Keys(r))
	var present ConfigValues
	if i := slices.IndexFunc(ids, func(id int32) bool { return r[id] != nil }); i >= 0 {
		present = r[ids[i]]
	}
	losses := DataLoss(kmsg.ConfigResourceTypeTopic, present, set, remove)
	for _, id := range ids {
		values, where := r[id], fmt.Sprintf(" on broker %d, which has another default", id)
		if values == nil {
			values, where = withoutDefaults(present), fmt.Sprintf(" if broker %d, which does not respond, has another default", id)
		}
		for name, effect := range DataLoss(kmsg.ConfigResourceTypeTopic, values, set, remove) {
			losses[name] = cmp.Or(losses[name], effect+where)
		}
	}
	return losses
}

func withoutDefaults(values ConfigValues) ConfigValues {
	own := ConfigValues{}
	for name, v := range values {
		if v.Source == kmsg.ConfigSourceDynamicTopicConfig {
			v.ConfigSynonyms = nil
			own[name] = v
		}
	}
	return own
}

// DataLoss is [DataLoss] for the settings that the resource has now.
func (r Resource) DataLoss(ctx context.Context, client *kgo.Client, set []Property, remove []string) (map[string]string, error) {
	var from kmsg.Requestor = client
	switch r.Type {
	case kmsg.ConfigResourceTypeTopic:
		q, err := NewTopicQuery(ctx, client, r.Name)
		if err != nil {
			return nil, err
		}
		return q.ReplicaSettings(ctx, func(string) bool { return true })[r.Name].DataLoss(set, remove), nil
	case kmsg.ConfigResourceTypeGroupConfig:
		support, err := FindQueueSupport(ctx, client)
		if err != nil {
			return nil, err
		}
		from = support.Broker
	}
	found, err := DescribeDefaults(ctx, from, r.Type, []string{r.Name})
	return DataLoss(r.Type, found[r.Name], set, remove), err
}
