package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

// This file describes tiered topics. TieredSettings finds them by their settings. TieredTopics then asks each leader for its
// report on its partitions.

// LocalRetentionMS is the setting that says how long a tiered topic keeps records on the disks.
const LocalRetentionMS = "local.retention.ms"

var tierSettings = []string{remoteconfig.TopicEnable, LocalRetentionMS, "local.retention.bytes", "retention.ms", "retention.bytes"}

// TierRetention reads the retention limits from the settings of a topic, and reports whether the topic is tiered. −1 means no limit.
func TierRetention(setting func(name string) string) (r diagnose.TierRetention, tiered bool) {
	const asTotal = -2 // a local limit with this value equals the total limit
	limit := func(name string, fallback int64) int64 {
		n, err := strconv.ParseInt(setting(name), 10, 64)
		if err != nil || n == asTotal {
			return fallback
		}
		return n
	}
	r.Total = diagnose.Retention{MS: limit("retention.ms", -1), Bytes: limit("retention.bytes", -1)}
	r.Local = diagnose.Retention{MS: limit(LocalRetentionMS, r.Total.MS), Bytes: limit("local.retention.bytes", r.Total.Bytes)}
	return r, strings.EqualFold(setting(remoteconfig.TopicEnable), "true")
}

func tierRetentionOf(r kmsg.DescribeConfigsResponseResource) (diagnose.TierRetention, bool) {
	values := valuesOf(r)
	return TierRetention(func(name string) string { return values[name] })
}

// TieredSettings returns the tiered topics of the query, sorted by name, with their retention limits and their partitions. It
// does not ask the leaders. If the settings of some topics cannot be read, it returns the other topics together with an error.
func TieredSettings(ctx context.Context, q TopicQuery) ([]diagnose.TieredTopic, error) {
	names := q.ordinaryTopics()
	if len(names) == 0 {
		return nil, nil
	}
	from, err := q.settingsBroker(ctx)
	if err != nil {
		return nil, err
	}
	isTiered := func(r kmsg.DescribeConfigsResponseResource) bool {
		_, tiered := tierRetentionOf(r)
		return tiered
	}
	described, err := describeTopicsIf(ctx, from, names, isTiered, tierSettings...)
	var topics []diagnose.TieredTopic
	for _, found := range q.Metadata.Topics {
		name := text.OrEmpty(found.Topic)
		retention, tiered := tierRetentionOf(described[name])
		if !tiered {
			continue
		}
		t := diagnose.TieredTopic{Name: name, TierRetention: retention}
		for _, p := range found.Partitions {
			t.Partitions = append(t.Partitions, diagnose.NewTieredPartition(p.Partition, p.Leader, p.Replicas))
		}
		slices.SortFunc(t.Partitions, func(a, b diagnose.TieredPartition) int { return cmp.Compare(a.ID(), b.ID()) })
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b diagnose.TieredTopic) int { return cmp.Compare(a.Name, b.Name) })
	if err == nil {
		err = firstTopicError(described)
	}
	return topics, err
}

// TieredTopics returns the tiered topics of the query, sorted by name, with what their leaders report. The error says why
// the settings of some topics are unknown. The others are returned all the same.
func TieredTopics(ctx context.Context, q TopicQuery) ([]diagnose.TieredTopic, error) {
	topics, err := TieredSettings(ctx, q)
	led := byLeader[*diagnose.TieredPartition]{}
	reachable := BrokerIDs(q.Metadata)
	for _, t := range topics {
		for i := range t.Partitions {
			switch p := &t.Partitions[i]; {
			case p.Leader < 0:
				p.Err = errors.New("there is no leader")
			case !slices.Contains(reachable, p.Leader):
				p.Err = errors.New("the leader is not reachable")
			default:
				led.add(p.Leader, t.Name, p)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, q.patience())
	defer cancel()
	var asking sync.WaitGroup
	for leader, partitions := range led {
		asking.Go(func() { readTiers(ctx, q.Client.Broker(int(leader)), partitions) })
	}
	asking.Wait()
	return topics, err
}

// NamedTieredTopics is [TieredTopics] for the topics with these names. If names is empty, it sends no request.
func NamedTieredTopics(ctx context.Context, client *kgo.Client, names []string) ([]diagnose.TieredTopic, error) {
	if len(names) == 0 {
		return nil, nil
	}
	q, err := NewTopicQuery(ctx, client, names...)
	if err != nil {
		return nil, err
	}
	return TieredTopics(ctx, q)
}

var errNotReported = errors.New("the leader does not report the partition at the moment")

func whyNotReported(requestErr error) error {
	if requestErr != nil {
		return requestErr
	}
	return errNotReported
}

// readTiers asks one leader for its reports, and stores them in led, which has the leader's partitions by topic. For a topic without a
// report, it falls back to readTierOffsets.
func readTiers(ctx context.Context, leader kmsg.Requestor, led map[string][]*diagnose.TieredPartition) {
	unreported := map[string][]*diagnose.TieredPartition{}
	names := slices.Collect(maps.Keys(led))
	results := report.Ask[[]tierstatus.Partition](ctx, leader.Request, kmsg.ConfigResourceTypeTopic, tierstatus.ConfigName, names...)
	for name, got := range results {
		if errors.Is(got.Err, report.ErrMissing) {
			unreported[name] = led[name]
			continue
		}
		reports := map[int32]tierstatus.Partition{}
		for _, r := range got.Report {
			reports[r.Partition] = r
		}
		for _, p := range led[name] {
			if r, found := reports[p.ID()]; found && got.Err == nil {
				p.SetReport(r, time.Now())
			} else {
				p.Err = whyNotReported(got.Err)
			}
		}
	}
	if len(unreported) > 0 {
		readTierOffsets(ctx, leader, unreported)
	}
}

// readTierOffsets fills in the offsets that ListOffsets gives. It is for leaders without Gracchus's report, such as Kafka's
// brokers.
func readTierOffsets(ctx context.Context, leader kmsg.Requestor, led map[string][]*diagnose.TieredPartition) {
	wanted := map[string][]int32{}
	for name, partitions := range led {
		for _, p := range partitions {
			wanted[name] = append(wanted[name], p.ID())
		}
	}
	starts, err := ListOffsets(ctx, leader, wanted, EarliestLocal, ReadUncommitted)
	// uploaded has the highest offsets in remote storage. An error is ignored, because older brokers know only EarliestLocal.
	uploaded, _ := ListOffsets(ctx, leader, wanted, LatestTiered, ReadUncommitted)
	for name, partitions := range led {
		for _, p := range partitions {
			start, found := starts[name][p.ID()]
			if !found {
				p.Err = whyNotReported(err)
				continue
			}
			p.State = diagnose.TierOffsetsOnly
			p.LocalStart = start
			if offset, found := uploaded[name][p.ID()]; found {
				p.Uploaded = offset
			}
		}
	}
}

var errTiersLoading = errors.New("the leader is still loading the list of remote segments")

// UnknownTiers lists the partitions that have no complete report on their remote segments. Partitions with the same error share one
// entry.
func UnknownTiers(topics []diagnose.TieredTopic) []diagnose.UnknownFact {
	var unknownFacts []diagnose.UnknownFact
	names := map[string][]string{} // the names of the partitions, by the text of their error
	for _, t := range topics {
		for _, p := range t.Partitions {
			err := p.Err
			switch p.State {
			case diagnose.TierOffsetsOnly:
				err = ErrNoReports
			case diagnose.TierLoading:
				err = errTiersLoading
			}
			if err == nil {
				continue
			}
			if names[err.Error()] == nil {
				unknownFacts = append(unknownFacts, diagnose.UnknownFact{Err: err})
			}
			names[err.Error()] = append(names[err.Error()], fmt.Sprintf("%s-%d", t.Name, p.ID()))
		}
	}
	const maxNamed = 3
	for i, u := range unknownFacts {
		unknownFacts[i].What = "the remote segments of " + text.List(names[u.Err.Error()], maxNamed)
	}
	return unknownFacts
}
