package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// openPartition is a partition in which a producer has an open transaction, as its leader says.
type openPartition struct {
	diagnose.TransactionPartition
	leader     int32
	producerID int64
	lastMS     int64 // the timestamp of the producer's last record
}

// endOffsets has offsets by topic and partition.
type endOffsets map[string]map[int32]int64

func (e endOffsets) set(topic string, partition int32, offset int64) {
	if e[topic] == nil {
		e[topic] = map[int32]int64{}
	}
	e[topic][partition] = offset
}

// leaderReport is what leaders say about open transactions.
type leaderReport struct {
	open   []openPartition
	silent error // why some partitions gave no offsets
	err    error // why the producers of some partitions with an open transaction are unknown
}

// askLeaders calls ask for each leader at the same time, and joins the reports.
func askLeaders(byLeader map[int32]endOffsets, ask func(leader int32, partitions endOffsets) leaderReport) (all leaderReport) {
	var asking sync.WaitGroup
	var mu sync.Mutex // guards all
	for leader, partitions := range byLeader {
		asking.Go(func() {
			one := ask(leader, partitions)
			mu.Lock()
			defer mu.Unlock()
			all = leaderReport{append(all.open, one.open...), cmp.Or(all.silent, one.silent), cmp.Or(all.err, one.err)}
		})
	}
	asking.Wait()
	slices.SortFunc(all.open, func(a, b openPartition) int {
		return cmp.Or(cmp.Compare(a.producerID, b.producerID), strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// openPartitions finds the open transactions in all partitions of the metadata. It asks for the producers only
// where the last stable offset is behind, because a partition can have thousands of them.
func openPartitions(ctx context.Context, client *kgo.Client, metadata *kmsg.MetadataResponse) leaderReport {
	byLeader := map[int32]endOffsets{}
	var leaderless error
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				leaderless = fmt.Errorf("partition %s-%d has no leader", text(t.Topic), p.Partition)
				continue
			}
			if byLeader[p.Leader] == nil {
				byLeader[p.Leader] = endOffsets{}
			}
			byLeader[p.Leader].set(text(t.Topic), p.Partition, 0)
		}
	}
	report := askLeaders(byLeader, func(leader int32, partitions endOffsets) leaderReport {
		const uncommitted, committed = 0, 1
		ends, endsErr := latestOffsets(ctx, client, leader, partitions, uncommitted)
		stable, stableErr := latestOffsets(ctx, client, leader, ends, committed)
		behind := endOffsets{}
		for topic, offsets := range stable {
			for partition, offset := range offsets {
				if end := ends[topic][partition]; offset < end {
					behind.set(topic, partition, end)
				}
			}
		}
		report := describeProducers(ctx, client, leader, behind)
		report.silent = cmp.Or(endsErr, stableErr)
		return report
	})
	report.silent = cmp.Or(leaderless, report.silent)
	return report
}

// latestOffsets returns the offsets that a leader gives, and the first error.
func latestOffsets(ctx context.Context, client *kgo.Client, leader int32, partitions endOffsets, isolation int8) (endOffsets, error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	for topic, numbers := range partitions {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for n := range numbers {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = n, -1
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, client.Broker(int(leader)))
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", leader, err)
	}
	offsets := endOffsets{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				offsets.set(t.Topic, p.Partition, p.Offset)
			} else if err == nil {
				err = fmt.Errorf("partition %s-%d: %w", t.Topic, p.Partition, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return offsets, err
}

func describeProducers(ctx context.Context, client *kgo.Client, leader int32, ends endOffsets) (report leaderReport) {
	if len(ends) == 0 {
		return report
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	for topic, partitions := range ends {
		t := kmsg.DescribeProducersRequestTopic{Topic: topic}
		for n := range partitions {
			t.Partitions = append(t.Partitions, n)
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, client.Broker(int(leader)))
	if err != nil {
		return leaderReport{err: fmt.Errorf("the producers of broker %d: %w", leader, err)}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); errors.Is(err, kerr.TopicAuthorizationFailed) {
				report.err = fmt.Errorf("a transaction is open in topic %s, and seeing it needs READ on the topic: %w", t.Topic, err)
			} else if err != nil {
				report.err = fmt.Errorf("the producers of partition %s-%d: %w", t.Topic, p.Partition, err)
			}
			for _, a := range p.ActiveProducers {
				if a.CurrentTxnStartOffset < 0 {
					continue
				}
				report.open = append(report.open, openPartition{diagnose.TransactionPartition{
					Topic: t.Topic, Partition: p.Partition, FirstOffset: a.CurrentTxnStartOffset, EndOffset: ends[t.Topic][p.Partition],
					Epoch: int16(a.ProducerEpoch), CoordinatorEpoch: a.CoordinatorEpoch,
				}, leader, a.ProducerID, a.LastTimestamp})
			}
		}
	}
	return report
}

// stillOpen returns those of the transactions that their leaders report again, with the same first offset.
func stillOpen(ctx context.Context, client *kgo.Client, before []openPartition) ([]openPartition, error) {
	type key struct {
		topic             string
		partition         int32
		producerID, first int64
	}
	byLeader, known := map[int32]endOffsets{}, map[key]bool{}
	for _, o := range before {
		if byLeader[o.leader] == nil {
			byLeader[o.leader] = endOffsets{}
		}
		byLeader[o.leader].set(o.Topic, o.Partition, o.EndOffset)
		known[key{o.Topic, o.Partition, o.producerID, o.FirstOffset}] = true
	}
	now := askLeaders(byLeader, func(leader int32, ends endOffsets) leaderReport { return describeProducers(ctx, client, leader, ends) })
	return slices.DeleteFunc(now.open, func(o openPartition) bool { return !known[key{o.Topic, o.Partition, o.producerID, o.FirstOffset}] }), now.err
}
