package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file asks the leaders of partitions for their open transactions. openPartitions is the entry point. It sends each leader
// two ListOffsets requests (unstablePartitions), and then DescribeProducers. stillOpen repeats DescribeProducers later.

// openPartition is a partition whose leader reports an open transaction of a producer.
type openPartition struct {
	diagnose.TransactionPartition
	leader     int32
	producerID int64
	lastMS     int64 // the timestamp of the producer's last record
}

// leaderReport is what leaders say about open transactions.
type leaderReport struct {
	open         []openPartition
	offsetsErr   error // why the offsets of some partitions are unknown, for example because their leader does not respond
	producersErr error // why the producers of some partitions with an open transaction are unknown
}

// openPartitions finds the open transactions in all partitions of the metadata. It asks for the producers only
// where the last stable offset is below the end offset, because a partition can have thousands of producers.
func openPartitions(ctx context.Context, client *kgo.Client, metadata *kmsg.MetadataResponse) leaderReport {
	led := map[int32][]topicPartition{}
	var leaderless error
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				leaderless = fmt.Errorf("partition %s-%d has no leader", text.OrEmpty(t.Topic), p.Partition)
				continue
			}
			led[p.Leader] = append(led[p.Leader], topicPartition{text.OrEmpty(t.Topic), p.Partition})
		}
	}
	report := askLeaders(ctx, led, func(leader int32, partitions map[string][]int32) leaderReport {
		unstable, ends, err := unstablePartitions(ctx, client.Broker(int(leader)), partitions)
		if err != nil && !errors.As(err, new(*PartitionError)) { // a PartitionError already says where it has happened
			err = fmt.Errorf("broker %d: %w", leader, err)
		}
		report := describeProducers(ctx, client, leader, unstable, ends)
		report.offsetsErr = err
		return report
	})
	if leaderless != nil {
		report.offsetsErr = leaderless
	}
	return report
}

// askLeaders runs the callback for each leader, with that leader's partitions by topic. The map led has the partitions that each
// broker leads. The joined report has the first error of each kind, and its open transactions are sorted by producer.
func askLeaders(
	ctx context.Context, led map[int32][]topicPartition, ask func(leader int32, partitions map[string][]int32) leaderReport,
) (all leaderReport) {
	// AskInTurns limits the memory for the responses, so it must know how many entries a leader returns. These are two for each
	// partition: the end offset and the last stable offset.
	entries := func(leader int32) int { return 2 * len(led[leader]) }
	reports, errs := AskInTurns(ctx, "asking brokers for open transactions",
		slices.Sorted(maps.Keys(led)), entries, func(leader int32) (leaderReport, error) {
			partitions := map[string][]int32{}
			for _, p := range led[leader] {
				partitions[p.topic] = append(partitions[p.topic], p.partition)
			}
			return ask(leader, partitions), nil
		})
	// AskInTurns has errors of its own if ctx ends before a leader's turn. The producers of that leader are then unknown.
	all.producersErr = firstNonNil(errs)
	for _, one := range reports {
		all.open = append(all.open, one.open...)
		if all.offsetsErr == nil {
			all.offsetsErr = one.offsetsErr
		}
		if all.producersErr == nil {
			all.producersErr = one.producersErr
		}
	}
	slices.SortFunc(all.open, func(a, b openPartition) int {
		return cmp.Or(cmp.Compare(a.producerID, b.producerID), strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// unstablePartitions returns the partitions of a leader whose last stable offset is below their end offset, so that they may have
// an open transaction. It also returns the end offsets. After an error, it still returns what it has found out.
func unstablePartitions(
	ctx context.Context, leader kmsg.Requestor, partitions map[string][]int32,
) (unstable map[string][]int32, ends Offsets, err error) {
	ends, err = ListOffsets(ctx, leader, partitions, Latest, ReadUncommitted)
	if len(ends) == 0 {
		return nil, nil, err
	}
	stable, stableErr := ListOffsets(ctx, leader, partitions, Latest, ReadCommitted)
	unstable = map[string][]int32{}
	for topic, offsets := range stable {
		for partition, offset := range offsets {
			if offset < ends[topic][partition] {
				unstable[topic] = append(unstable[topic], partition)
			}
		}
	}
	if err == nil {
		err = stableErr
	}
	return unstable, ends, err
}

// describeProducers asks a leader for the open transactions in some partitions. ends has the end offsets of these partitions.
func describeProducers(
	ctx context.Context, client *kgo.Client, leader int32, partitions map[string][]int32, ends Offsets,
) (report leaderReport) {
	if len(partitions) == 0 {
		return report
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	for topic, numbers := range partitions {
		// numbers may have duplicates, because stillOpen names a partition once for each of its transactions.
		req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: lists.Distinct(numbers)})
	}
	resp, err := req.RequestWith(ctx, client.Broker(int(leader)))
	if err != nil {
		return leaderReport{producersErr: fmt.Errorf("the producers of broker %d: %w", leader, err)}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); errors.Is(err, kerr.TopicAuthorizationFailed) {
				report.producersErr = fmt.Errorf("a transaction is open in topic %s, and seeing it needs READ on the topic: %w",
					t.Topic, err)
			} else if err != nil {
				report.producersErr = fmt.Errorf("the producers of partition %s-%d: %w", t.Topic, p.Partition, err)
			}
			for _, a := range p.ActiveProducers {
				if a.CurrentTxnStartOffset < 0 { // the producer has no open transaction
					continue
				}
				report.open = append(report.open, openPartition{
					TransactionPartition: diagnose.TransactionPartition{
						Topic:            t.Topic,
						Partition:        p.Partition,
						FirstOffset:      a.CurrentTxnStartOffset,
						EndOffset:        ends[t.Topic][p.Partition],
						Epoch:            int16(a.ProducerEpoch),
						CoordinatorEpoch: a.CoordinatorEpoch,
					},
					leader:     leader,
					producerID: a.ProducerID,
					lastMS:     a.LastTimestamp,
				})
			}
		}
	}
	return report
}

// stillOpen asks the leaders again, and returns the transactions that are still open with the same first offset.
func stillOpen(ctx context.Context, client *kgo.Client, before []openPartition) ([]openPartition, error) {
	type key struct {
		topic             string
		partition         int32
		producerID, first int64
	}
	led := map[int32][]topicPartition{}
	ends := Offsets{}
	known := map[key]bool{}
	for _, o := range before {
		led[o.leader] = append(led[o.leader], topicPartition{o.Topic, o.Partition})
		ends.set(o.Topic, o.Partition, o.EndOffset)
		known[key{topic: o.Topic, partition: o.Partition, producerID: o.producerID, first: o.FirstOffset}] = true
	}
	now := askLeaders(ctx, led, func(leader int32, partitions map[string][]int32) leaderReport {
		return describeProducers(ctx, client, leader, partitions, ends)
	})
	isNew := func(o openPartition) bool {
		return !known[key{topic: o.Topic, partition: o.Partition, producerID: o.producerID, first: o.FirstOffset}]
	}
	return slices.DeleteFunc(now.open, isNew), now.producersErr
}
