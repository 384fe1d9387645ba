package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

// Relays returns the relay topics among the topics of the query, sorted by name, with the reports of their leaders. Relays
// lists every partition, also one without a leader or a report.
//
// Only its settings tell a relay topic from an ordinary one. An error means that the settings of some topics could not be
// read. The result then has the relay topics that were found, but may lack others.
func Relays(ctx context.Context, q TopicQuery) ([]diagnose.RelayTopic, error) {
	topics, err := RelaySettings(ctx, q)
	if len(topics) == 0 {
		return topics, err
	}
	var asking sync.WaitGroup
	for leader, led := range listPartitions(topics, q.Metadata) {
		asking.Go(func() { askLeader(ctx, q, leader, led) })
	}
	RelayTargets(ctx, q, topics)
	asking.Wait()
	return topics, err
}

// listPartitions fills in the Partitions of each topic from the metadata. It returns pointers to those that have a leader,
// grouped by leader and then by topic.
func listPartitions(topics []diagnose.RelayTopic, metadata *kmsg.MetadataResponse) byLeader[*diagnose.RelayPartition] {
	partitions := map[string][]kmsg.MetadataResponseTopicPartition{}
	for _, t := range metadata.Topics {
		if t.Topic != nil {
			partitions[*t.Topic] = t.Partitions
		}
	}
	led := byLeader[*diagnose.RelayPartition]{}
	for i := range topics {
		t := &topics[i]
		for _, p := range partitions[t.Name] {
			t.Partitions = append(t.Partitions, diagnose.RelayPartition{
				Partition: relaystatus.Partition{Partition: p.Partition},
				Leader:    p.Leader,
			})
		}
		slices.SortFunc(t.Partitions, func(a, b diagnose.RelayPartition) int {
			return cmp.Compare(a.Partition.Partition, b.Partition.Partition)
		})
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if p.Leader < 0 {
				p.State = diagnose.RelayNoLeader
				p.Error = "the partition has no leader"
				continue
			}
			led.add(p.Leader, t.Name, p)
		}
	}
	return led
}

// askLeader asks a broker for its reports, and stores them in the partitions that it leads. led has these partitions by topic.
func askLeader(ctx context.Context, q TopicQuery, leader int32, led map[string][]*diagnose.RelayPartition) {
	ctx, cancel := context.WithTimeout(ctx, q.patience())
	defer cancel()
	send := q.Client.Broker(int(leader)).Request
	isListed := slices.ContainsFunc(q.Metadata.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == leader })
	if !isListed { // the metadata has no address for the broker, so fail at once
		send = func(context.Context, kmsg.Request) (kmsg.Response, error) {
			return nil, errors.New("it is not reachable")
		}
	}
	names := slices.Collect(maps.Keys(led))
	for name, got := range report.Ask[[]relaystatus.Partition](ctx, send, kmsg.ConfigResourceTypeTopic, relaystatus.ConfigName, names...) {
		if errors.Is(got.Err, context.DeadlineExceeded) {
			got.Err = errors.New("it does not respond")
		} else if errors.Is(got.Err, report.ErrNotDescribed) {
			got.Err = errors.New("its response lacks the topic")
		}
		reports := map[int32]relaystatus.Partition{}
		for _, p := range got.Report {
			reports[p.Partition] = p
		}
		for _, p := range led[name] {
			status, reported := reports[p.Partition.Partition]
			switch {
			case errors.Is(got.Err, report.ErrMissing): // the broker has responded, but does not know the report
				p.State = diagnose.RelayUnsupported
				p.Error = fmt.Sprintf("broker %d does not support relay topics, and passes nothing on", leader)
			case got.Err != nil:
				p.State = diagnose.RelayNoReport
				p.Error = fmt.Sprintf("broker %d gives no report: %v", leader, got.Err)
			case !reported:
				p.State = diagnose.RelayNoReport
				p.Error = fmt.Sprintf("broker %d gives no report: it does not lead the partition at the moment", leader)
			default:
				p.Partition = status
			}
		}
	}
}
