package admin

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Retention deletes records whether or not a queue or a consumer group has read them. This file collects what is needed to warn of
// that: the limits of each topic, which records are older than half of retention.ms, and how large each partition is. A negative
// limit means that there is no limit.

// retentionFacts has these facts by topic. They do not depend on the readers, so a thousand groups cost as much as one.
type retentionFacts map[string]*topicRetention

// topicRetention has the facts of one topic. Requests that run at the same time write different fields.
type topicRetention struct {
	partitions []int32 // those that were asked for

	limits           diagnose.RetentionRisk
	isTiered, isCopy bool // a copy belongs to a mirror
	limitsErr        error

	// firstYoung has each partition's first offset that is younger than half of retention.ms. It is negative if all are older.
	firstYoung map[int32]int64
	gaps       map[int32]record.Gaps
	ageErr     error

	sizes     map[int32]int64
	sizeErr   error
	remoteErr error // why the sizes may lack the remote records
}

// readRetention reads the facts of partitions. patience is the timeout of each of its two steps.
func readRetention(ctx context.Context, client *kgo.Client, partitions kadm.TopicsSet, patience time.Duration) retentionFacts {
	facts := retentionFacts{}
	for topic, numbers := range partitions {
		facts[topic] = &topicRetention{partitions: slices.Collect(maps.Keys(numbers)), sizes: map[int32]int64{}}
	}
	if len(facts) == 0 {
		return facts
	}
	runStage(ctx, patience, func(ctx context.Context) { facts.readLimits(ctx, client) })
	runStage(ctx, patience,
		func(ctx context.Context) { facts.readAges(ctx, client) },
		func(ctx context.Context) { facts.readSizes(ctx, client) })
	return facts
}

// of returns the retention of the unread offsets of a partition, from firstUnread to end. It is nil if the topic's settings are
// unknown. The function addUnknown gets each fact that is missing.
func (t *topicRetention) of(partition int32, firstUnread, end int64, addUnknown func(what string, err error)) *diagnose.RetentionRisk {
	if t.limitsErr != nil {
		addUnknown("the retention", t.limitsErr)
		return nil
	}
	r := t.limits
	r.LogBytes = t.sizes[partition]
	if young, isKnown := t.firstYoung[partition]; isKnown {
		if young >= 0 {
			end = min(young, end)
		}
		r.Old = t.gaps[partition].Between(firstUnread, end)
	} else if r.Time >= 0 {
		addUnknown("the age of the records", whyUndescribed(t.ageErr))
	}
	if t.sizeErr != nil {
		addUnknown("the size of the records", t.sizeErr)
	}
	if t.remoteErr != nil {
		addUnknown("the size of the remote records", t.remoteErr)
	}
	return &r
}

func (f retentionFacts) readLimits(ctx context.Context, client *kgo.Client) {
	described, err := describeTopics(ctx, client, slices.Collect(maps.Keys(f)), "cleanup.policy",
		"retention.ms", "retention.bytes", remoteconfig.TopicEnable, mirrorconfig.TopicState)
	for name, t := range f {
		resource, found := described[name]
		if !found || resource.ErrorCode != 0 {
			t.limits = diagnose.RetentionRisk{Time: -1, Bytes: -1}
			t.limitsErr = cmp.Or(kerr.ErrorForCode(resource.ErrorCode), whyUndescribed(err))
			continue
		}
		settings := valuesOf(resource)
		t.limits = retentionOf(settings)
		t.isCopy = mirrorconfig.StateOf(settings).IsCopy()
		_, t.isTiered = tierRetentionOf(resource)
	}
}

func retentionOf(settings map[string]string) diagnose.RetentionRisk {
	policy := settings["cleanup.policy"]
	limits := diagnose.RetentionRisk{Time: -1, Bytes: -1, Compacted: strings.Contains(policy, "compact")}
	if !strings.Contains(policy, "delete") {
		return limits
	}
	const maxDurationMS = math.MaxInt64 / int64(time.Millisecond) // a longer retention fits no Duration, and counts as none
	if ms, err := strconv.ParseInt(settings["retention.ms"], 10, 64); err == nil && ms >= 0 && ms < maxDurationMS {
		limits.Time = time.Duration(ms) * time.Millisecond
	}
	if n, err := strconv.ParseInt(settings["retention.bytes"], 10, 64); err == nil {
		limits.Bytes = n
	}
	return limits
}

// readAges finds the first young records. The topics with the same retention.ms share one request.
func (f retentionFacts) readAges(ctx context.Context, client *kgo.Client) {
	byLimit := map[time.Duration]map[string][]int32{}
	for name, t := range f {
		if t.limits.Time < 0 {
			continue
		}
		if byLimit[t.limits.Time] == nil {
			byLimit[t.limits.Time] = map[string][]int32{}
		}
		byLimit[t.limits.Time][name] = t.partitions
	}
	var requests sync.WaitGroup
	for limit, partitions := range byLimit {
		requests.Go(func() {
			cutoff := time.Now().Add(-limit / 2)
			young, err := ListOffsets(ctx, client, partitions, max(cutoff.UnixMilli(), 0), ReadUncommitted)
			gaps := listGaps(ctx, client, topicsThatMayHaveGaps(young))
			for name := range partitions {
				f[name].firstYoung = young[name]
				f[name].gaps = gaps[name]
				f[name].ageErr = err
			}
		})
	}
	requests.Wait()
}

// topicsThatMayHaveGaps returns the topics with an offset that is high enough to ask for their gaps.
func topicsThatMayHaveGaps(offsets map[string]map[int32]int64) map[string]bool {
	topics := map[string]bool{}
	for name, ofTopic := range offsets {
		for _, offset := range ofTopic {
			if offset >= replicastatus.AskForGapsAt {
				topics[name] = true
			}
		}
	}
	return topics
}

// readSizes takes the size of the largest replica of each partition that retention.bytes limits.
func (f retentionFacts) readSizes(ctx context.Context, client *kgo.Client) {
	limited := kadm.TopicsSet{}
	var tiered []string
	for name, t := range f {
		if t.limits.Bytes < 0 {
			continue
		}
		limited.Add(name, t.partitions...)
		if t.isTiered {
			tiered = append(tiered, name)
		}
	}
	if len(limited) == 0 {
		return
	}
	described, err := kadm.NewClient(client).DescribeAllLogDirs(ctx, limited)
	described.Each(func(dir kadm.DescribedLogDir) {
		dir.Topics.Each(func(replica kadm.DescribedLogDirPartition) {
			if t := f[replica.Topic]; t != nil {
				t.sizes[replica.Partition] = max(t.sizes[replica.Partition], replica.Size)
			}
		})
	})
	for name := range limited {
		f[name].sizeErr = err
	}
	f.readTieredSizes(ctx, client, tiered)
}

// readTieredSizes raises the sizes of tiered partitions to those of their whole logs, local and remote. retention.bytes counts
// the remote segments too.
func (f retentionFacts) readTieredSizes(ctx context.Context, client *kgo.Client, names []string) {
	topics, err := NamedTieredTopics(ctx, client, names)
	sizes := map[topicPartition]int64{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			sizes[topicPartition{t.Name, p.ID()}] = p.LogBytes()
		}
	}
	for _, name := range names {
		t := f[name]
		for _, partition := range t.partitions {
			if size, found := sizes[topicPartition{name, partition}]; found && size >= 0 {
				t.sizes[partition] = max(t.sizes[partition], size)
			} else {
				t.remoteErr = whyNotReported(err)
			}
		}
	}
}
