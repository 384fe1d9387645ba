package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// ReplicaSettings has the settings of one topic as each broker with one of its replicas shows them, by broker id. For the
// resource "all brokers", it has the settings of each broker.
type ReplicaSettings map[int32]BrokerValues

// BrokerValues are the settings that one broker shows.
type BrokerValues struct {
	Values ConfigValues
	Err    error // says why there are no values, in a sentence that names the broker
}

// ReadReplicaSettings reads the settings of topics from every broker that has one of their replicas, and returns them by topic.
// wanted selects among the topics of the query.
func (q TopicQuery) ReadReplicaSettings(ctx context.Context, wanted func(topic string) bool) map[string]ReplicaSettings {
	all := map[string]ReplicaSettings{}
	topicsByBroker := map[int32][]string{}
	for _, t := range q.Metadata.Topics {
		name := text.OrEmpty(t.Topic)
		if !wanted(name) {
			continue
		}
		all[name] = ReplicaSettings{}
		for id := range brokersWithReplicaOf(t) {
			topicsByBroker[id] = append(topicsByBroker[id], name)
		}
	}
	responses := q.askLiveBrokersForSettings(ctx, topicsByBroker)
	for id, names := range topicsByBroker {
		response, isLive := responses[id]
		for _, name := range names {
			switch {
			case !isLive:
				all[name][id] = BrokerValues{Err: errNotRunning(id)}
			case response.byTopic[name] == nil:
				all[name][id] = BrokerValues{Err: whyNoSettings(id, response.err)}
			default:
				all[name][id] = BrokerValues{Values: response.byTopic[name]}
			}
		}
	}
	return all
}

func brokersWithReplicaOf(t kmsg.MetadataResponseTopic) map[int32]bool {
	ids := map[int32]bool{}
	for _, p := range t.Partitions {
		for _, id := range p.Replicas {
			ids[id] = true
		}
	}
	return ids
}

type topicSettingsResponse struct {
	byTopic map[string]ConfigValues
	err     error
}

// askLiveBrokersForSettings returns a response for each live broker. A broker without topics gets no request, and its response is empty.
func (q TopicQuery) askLiveBrokersForSettings(ctx context.Context, topicsByBroker map[int32][]string) map[int32]topicSettingsResponse {
	ctx, cancel := progress.WithTimeout(ctx, q.patience())
	defer cancel()
	// AskInTurns asks only some brokers at a time if their responses are large, so it needs an estimate of each response's entries.
	const valuesPerTopic = 40
	live := BrokerIDs(q.Metadata)
	entries := func(id int32) int { return valuesPerTopic * len(topicsByBroker[id]) }
	found, errs := AskInTurns(ctx, "reading settings", live, entries, func(id int32) (map[string]ConfigValues, error) {
		values, err := DescribeWithDefaults(ctx, q.Client.Broker(int(id)), kmsg.ConfigResourceTypeTopic, topicsByBroker[id])
		if err != nil && ctx.Err() != nil {
			return values, context.DeadlineExceeded // whyNoSettings, below, then reports a timeout
		}
		return values, err
	})
	responses := map[int32]topicSettingsResponse{}
	for i, id := range live {
		responses[id] = topicSettingsResponse{byTopic: found[i], err: errs[i]}
	}
	return responses
}

// whyNoSettings returns the error for a live broker that has not shown the settings of a topic. err is the error of the request,
// or nil.
func whyNoSettings(id int32, err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fmt.Errorf("broker %d has not responded in time", id)
	}
	if err == nil {
		return fmt.Errorf("broker %d has not shown its settings", id)
	}
	return fmt.Errorf("broker %d has not shown its settings (%.200s)", id, err)
}
