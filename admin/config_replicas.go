package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// ReplicaSettings has the settings of one topic as each broker with one of its replicas shows them, by broker id.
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
	byBroker := map[int32][]string{}
	for _, t := range q.Metadata.Topics {
		name := text.OrEmpty(t.Topic)
		if !wanted(name) {
			continue
		}
		all[name] = ReplicaSettings{}
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				all[name][id] = BrokerValues{} // a placeholder; the last loop of this function stores the values
			}
		}
		for id := range all[name] {
			byBroker[id] = append(byBroker[id], name)
		}
	}
	ctx, cancel := progress.WithTimeout(ctx, q.patience())
	defer cancel()
	// A live broker without replicas has no topics in byBroker, so DescribeWithDefaults sends it no request.
	// AskInTurns asks only some brokers at a time if their responses are large, so it needs an estimate of each response's entries.
	const valuesPerTopic = 40
	live := BrokerIDs(q.Metadata)
	entries := func(id int32) int { return valuesPerTopic * len(byBroker[id]) }
	found, errs := AskInTurns(ctx, "reading settings", live, entries, func(id int32) (map[string]ConfigValues, error) {
		values, err := DescribeWithDefaults(ctx, q.Client.Broker(int(id)), kmsg.ConfigResourceTypeTopic, byBroker[id])
		if err != nil && ctx.Err() != nil {
			return values, context.DeadlineExceeded // whyNoSettings, below, then reports a timeout
		}
		return values, err
	})
	for id, names := range byBroker {
		var values map[string]ConfigValues
		var cause error // the error for the topics whose values this broker has not shown
		if i := slices.Index(live, id); i >= 0 {
			values = found[i]
			cause = whyNoSettings(id, errs[i])
		} else {
			cause = fmt.Errorf("broker %d is not running", id)
		}
		for _, name := range names {
			if values[name] == nil {
				all[name][id] = BrokerValues{Err: cause}
				continue
			}
			all[name][id] = BrokerValues{Values: values[name]}
		}
	}
	return all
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
