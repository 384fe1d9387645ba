package admin

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// An elected leader that may have lost records does not serve at once. It first compares its log with those of the other
// replicas. A "wait" is a partition in that state. This file asks the brokers for their waits.

// WaitsPatience is the time limit for a broker's report of its waits. It is for commands that can go on without that report.
const WaitsPatience = 1500 * time.Millisecond

// Waits has the partitions that wait for replicas before they can be served. The metadata may name a leader for such a
// partition, but that leader serves no clients.
type Waits map[protocol.TopicPartition]replicastatus.Wait

// AskWaits asks brokers which partitions wait. Kafka reports none. If a broker fails, AskWaits
// returns the waits of the other brokers, and an error.
func AskWaits(ctx context.Context, client *kgo.Client, brokers []int32, patience time.Duration) (Waits, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	waits := Waits{}
	var errs []error
	for _, r := range Reports[[]replicastatus.Wait](ctx, client, brokers, report.Query{Kind: report.Waits}) {
		if r.Err != nil && !errors.Is(r.Err, ErrNoReports) {
			errs = append(errs, fmt.Errorf("broker %d: %w", r.Broker, r.Err))
		}
		for _, w := range r.Report {
			waits[protocol.TopicPartition{Topic: w.Topic, Partition: w.Partition}] = w
		}
	}
	return waits, errors.Join(errs...)
}

// WaitsOfTopics returns the waits of the named topics, or of all topics if none is named. It ignores errors, so the result
// lacks the waits of brokers that do not respond.
func WaitsOfTopics(ctx context.Context, client *kgo.Client, topics ...string) Waits {
	ctx, cancel := context.WithTimeout(ctx, 2*WaitsPatience) // for two requests: the metadata, and the waits
	defer cancel()
	metadata, err := Metadata(ctx, client, topics...)
	if err != nil {
		return nil
	}
	waits, _ := AskWaits(ctx, client, reportersOfWaits(metadata), WaitsPatience)
	if len(topics) == 0 {
		return waits
	}
	// Brokers report the waits of all their partitions, so remove those of other topics.
	named := map[string]bool{}
	for _, topic := range topics {
		named[topic] = true
	}
	maps.DeleteFunc(waits, func(tp protocol.TopicPartition, _ replicastatus.Wait) bool { return !named[tp.Topic] })
	return waits
}

// reportersOfWaits returns the brokers that can report the waits of these partitions. A partition's leader reports its wait,
// and the controller does so for a partition without a leader.
func reportersOfWaits(metadata *kmsg.MetadataResponse) []int32 {
	needed := map[int32]bool{}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				needed[metadata.ControllerID] = true
			} else {
				needed[p.Leader] = true
			}
		}
	}
	return slices.DeleteFunc(BrokerIDs(metadata), func(id int32) bool { return !needed[id] })
}

// Of returns the wait of a partition, or nil.
func (w Waits) Of(topic string, partition int32) *replicastatus.Wait {
	wait, found := w[protocol.TopicPartition{Topic: topic, Partition: partition}]
	if !found {
		return nil
	}
	return new(wait)
}

// Sorted returns the waits by topic and partition.
func (w Waits) Sorted() (all []replicastatus.Wait) {
	for _, tp := range slices.SortedFunc(maps.Keys(w), protocol.TopicPartition.Compare) {
		all = append(all, w[tp])
	}
	return all
}

// AddTo returns the partitions, each with its Wait.
func (w Waits) AddTo(partitions iter.Seq[diagnose.Partition]) iter.Seq[diagnose.Partition] {
	return func(yield func(diagnose.Partition) bool) {
		for p := range partitions {
			p.Wait = w.Of(p.Topic, p.ID)
			if !yield(p) {
				return
			}
		}
	}
}

// WithoutLeaders returns the metadata with no leader for the waiting partitions. It does not change its argument. A check of the
// cluster uses the result, so that it does not take the refusals of a waiting leader for a fault of that broker.
func (w Waits) WithoutLeaders(metadata *kmsg.MetadataResponse) *kmsg.MetadataResponse {
	if len(w) == 0 {
		return metadata
	}
	served := *metadata
	served.Topics = slices.Clone(metadata.Topics)
	for i := range served.Topics {
		t := &served.Topics[i]
		waits := func(p kmsg.MetadataResponseTopicPartition) bool {
			return w.Of(text.OrEmpty(t.Topic), p.Partition) != nil
		}
		if !slices.ContainsFunc(t.Partitions, waits) {
			continue
		}
		t.Partitions = slices.Clone(t.Partitions)
		for j, p := range t.Partitions {
			if waits(p) {
				t.Partitions[j].Leader = -1
			}
		}
	}
	return &served
}
