package admin

import (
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
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// A queue is a share group. Retention deletes records whether or not a queue has finished them. This file collects what is
// needed to warn of that: the limits of each topic, how many unfinished records are older than half of retention.ms, and how
// large each partition is. A negative limit means that there is no limit. A "gap" records something that could not be found out.

// AddRetention finds out how close unread records are to being deleted, and sets the field Retention of each partition with a lag.
// It records in Queue.Gaps what it could not find out. patience is the timeout of each of its two steps.
func AddRetention(ctx context.Context, client *kgo.Client, queues []diagnose.Queue, patience time.Duration) {
	r := retentionReader{admin: kadm.NewClient(client), lagging: map[string][]laggingPartition{}}
	for i := range queues {
		for j := range queues[i].Partitions {
			if p := &queues[i].Partitions[j]; p.Lag > 0 {
				r.lagging[p.Topic] = append(r.lagging[p.Topic], laggingPartition{&queues[i], p})
			}
		}
	}
	if len(r.lagging) == 0 {
		return
	}
	limited := r.readLimits(ctx, client, patience)
	r.measure(ctx, client, limited, patience)
}

type laggingPartition struct {
	queue *diagnose.Queue
	*diagnose.QueuePartition
}

// retentionReader fills in QueueRetention. Methods that run at the same time write different fields. queueGaps has a lock.
type retentionReader struct {
	admin   *kadm.Client
	lagging map[string][]laggingPartition // by topic
	gaps    queueGaps
}

// addTopicGap records that something is unknown for the queues that lag in a topic.
func (r *retentionReader) addTopicGap(topic, what string, err error) {
	for _, p := range r.lagging[topic] {
		r.gaps.addGap(p.queue, what, err)
	}
}

// limitedTopics groups the lagging topics by their limits.
type limitedTopics struct {
	byTime       map[time.Duration][]string // the topics with each value of retention.ms
	bySize       kadm.TopicsSet             // the partitions that retention.bytes limits
	tieredBySize []string                   // the topics in bySize that use tiered storage
}

// readLimits reads the topics' settings, and gives each lagging partition its Retention.
func (r *retentionReader) readLimits(ctx context.Context, client *kgo.Client, patience time.Duration) limitedTopics {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	described, err := describeTopics(ctx, client, slices.Collect(maps.Keys(r.lagging)), "cleanup.policy",
		"retention.ms", "retention.bytes", remoteconfig.TopicEnable)
	limited := limitedTopics{byTime: map[time.Duration][]string{}, bySize: kadm.TopicsSet{}}
	for topic, partitions := range r.lagging {
		resource, found := described[topic]
		if !found || resource.ErrorCode != 0 {
			cause := kerr.ErrorForCode(resource.ErrorCode)
			if cause == nil {
				cause = whyUndescribed(err) // the request's error, or else one that says that the response lacks the topic
			}
			r.addTopicGap(topic, "the retention", cause)
			continue
		}
		limits := retentionOf(valuesOf(resource))
		if limits.Time >= 0 {
			limited.byTime[limits.Time] = append(limited.byTime[limits.Time], topic)
		}
		if _, tiered := tierRetentionOf(resource); tiered && limits.Bytes >= 0 {
			limited.tieredBySize = append(limited.tieredBySize, topic)
		}
		for _, p := range partitions {
			p.Retention = new(limits)
			if limits.Bytes >= 0 {
				limited.bySize.Add(topic, p.Partition)
			}
		}
	}
	return limited
}

// retentionOf reads the settings of a topic.
func retentionOf(settings map[string]string) diagnose.QueueRetention {
	policy := settings["cleanup.policy"]
	limits := diagnose.QueueRetention{Time: -1, Bytes: -1, Compacted: strings.Contains(policy, "compact")}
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

// measure finds the ages and the sizes, all at the same time. The topics with the same retention.ms share one request.
func (r *retentionReader) measure(ctx context.Context, client *kgo.Client, limited limitedTopics, patience time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var requests sync.WaitGroup
	for retention, topics := range limited.byTime {
		requests.Go(func() { r.countOld(ctx, time.Now().Add(-retention/2), topics) })
	}
	if len(limited.bySize) > 0 {
		r.readSizes(ctx, limited.bySize)
		r.readTieredSizes(ctx, client, limited.tieredBySize)
	}
	requests.Wait()
}

// countOld counts, for each lagging partition, the unread offsets whose records are older than cutoff.
func (r *retentionReader) countOld(ctx context.Context, cutoff time.Time, topics []string) {
	// The result has each partition's first offset from that time on, or its end offset if all records are older.
	young, err := r.admin.ListOffsetsAfterMilli(ctx, max(cutoff.UnixMilli(), 0), topics...)
	for _, topic := range topics {
		for _, p := range r.lagging[topic] {
			if o, found := young.Lookup(topic, p.Partition); found && o.Err == nil {
				firstUnread := max(p.StartOffset, p.LogStartOffset) // the queue's start, unless that is deleted already
				endOfOld := min(o.Offset, p.EndOffset)
				p.Retention.Old = max(endOfOld-firstUnread, 0)
			} else {
				cause := o.Err
				if cause == nil {
					cause = whyUndescribed(err)
				}
				r.gaps.addGap(p.queue, "the age of the records", cause)
			}
		}
	}
}

// readSizes takes the size of each partition's largest replica.
func (r *retentionReader) readSizes(ctx context.Context, partitions kadm.TopicsSet) {
	described, err := r.admin.DescribeAllLogDirs(ctx, partitions)
	described.Each(func(dir kadm.DescribedLogDir) {
		dir.Topics.Each(func(replica kadm.DescribedLogDirPartition) {
			for _, p := range r.lagging[replica.Topic] {
				if p.Partition == replica.Partition && p.Retention != nil { // it is nil if the topic's settings are unknown
					p.Retention.LogBytes = max(p.Retention.LogBytes, replica.Size)
				}
			}
		})
	})
	if err != nil {
		for topic := range partitions {
			r.addTopicGap(topic, "the size of the records", err)
		}
	}
}

// readTieredSizes raises the sizes of tiered partitions to those of their whole logs, local and remote. retention.bytes counts
// the remote segments too.
func (r *retentionReader) readTieredSizes(ctx context.Context, client *kgo.Client, names []string) {
	topics, err := NamedTieredTopics(ctx, client, names)
	sizes := map[topicPartition]int64{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			sizes[topicPartition{t.Name, p.ID()}] = p.LogBytes()
		}
	}
	for _, name := range names {
		for _, p := range r.lagging[name] {
			if size, found := sizes[topicPartition{name, p.Partition}]; found && size >= 0 {
				p.Retention.LogBytes = max(p.Retention.LogBytes, size)
			} else {
				cause := whyNotReported(err) // the request's error, or else one that says that the leader has left the partition out
				r.gaps.addGap(p.queue, "the size of the remote records", cause)
			}
		}
	}
}
