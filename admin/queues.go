package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file reads the state of queues.

// Queues returns the state of share groups that [DescribeGroups] has described, in the same order. patience is the timeout of
// each stage of requests. Values that could not be read are marked as unknown, and Queue.UnknownFacts says why.
func Queues(ctx context.Context, client *kgo.Client, groups []Group, patience time.Duration) []diagnose.Queue {
	if len(groups) == 0 {
		return nil
	}
	queues := make([]diagnose.Queue, len(groups))
	r := queueReader{client: client, admin: kadm.NewClient(client), queues: map[string]*diagnose.Queue{}}
	for i, g := range groups {
		queues[i] = diagnose.Queue{Name: g.Name, Workers: len(g.Members), Coordinator: g.Coordinator, Dead: diagnose.Unknown}
		queues[i].Subscribed = g.subscribedTopics()
		r.queues[g.Name] = &queues[i]
	}
	// Each stage needs the results of the earlier ones.
	runStage(ctx, patience, r.readOffsets, r.readSettings)
	runStage(ctx, patience, r.readTopics)
	runStage(ctx, patience, r.readReports, r.readDeadLetterTopics, r.countDead)
	runStage(ctx, patience, r.readEnds) // after the start offsets of the reports, or a busy queue would seem to be beyond the end
	// If records were deleted from a log, the leader still reports them as ready for delivery until the queue's next fetch.
	// Count them as lost instead.
	for _, q := range r.queues {
		for i := range q.Partitions {
			q.Partitions[i].CountDeletedAsLost(time.Now())
		}
	}
	// The last stage: if a job has been unacknowledged for long, find out which members hold the queue's jobs.
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for i, g := range groups {
		addHolders(limited, client, g, &queues[i])
	}
	return queues
}

// runStage runs steps at the same time, and waits for all of them.
func runStage(ctx context.Context, timeout time.Duration, steps ...func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var running sync.WaitGroup
	for _, step := range steps {
		running.Go(func() { step(ctx) })
	}
	running.Wait()
}

// VisibleQueues returns the queues that the user is allowed to see, and whose brokers respond in time. It leaves out all other
// queues without an error.
func VisibleQueues(ctx context.Context, client *kgo.Client, patience time.Duration) []diagnose.Queue {
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	listed, _ := ListGroups(asking, client)
	groups, _ := DescribeQueues(asking, client, listed)
	return Queues(ctx, client, groups, patience)
}

func (g Group) subscribedTopics() map[string]bool {
	topics := map[string]bool{}
	for _, m := range g.Members {
		for _, topic := range m.Subscribed {
			topics[topic] = true
		}
	}
	return topics
}

// queueReader fills in queues. Steps that run at the same time write different fields, except for UnknownFacts, which has a lock.
type queueReader struct {
	client *kgo.Client
	admin  *kadm.Client
	queues map[string]*diagnose.Queue
	queueUnknowns
}

// queueUnknowns is the lock under which concurrent steps add to Queue.UnknownFacts.
type queueUnknowns struct {
	mu sync.Mutex // guards the UnknownFacts of all queues
}

// addUnknown keeps only the first error for each fact of a queue. what names the fact.
func (r *queueUnknowns) addUnknown(q *diagnose.Queue, what string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.ContainsFunc(q.UnknownFacts, func(u diagnose.UnknownFact) bool { return u.What == what }) {
		q.UnknownFacts = append(q.UnknownFacts, diagnose.UnknownFact{What: what, Err: err})
	}
}

// readOffsets fills in the partitions of each queue, with their start offsets and lags.
func (r *queueReader) readOffsets(ctx context.Context) {
	described, err := r.admin.DescribeShareGroupOffsets(ctx, slices.Collect(maps.Keys(r.queues))...)
	for name, q := range r.queues {
		d, found := described[name]
		if !found {
			d.Err = whyUndescribed(err)
		}
		if d.Err != nil {
			q.Err = d.Err
			continue
		}
		for _, o := range d.Offsets.Sorted() {
			p := diagnose.QueuePartition{
				Topic:          o.Topic,
				Partition:      o.Partition,
				Leader:         -1,
				StartOffset:    o.StartOffset,
				EndOffset:      diagnose.Unknown,
				LogStartOffset: diagnose.Unknown,
				Lag:            o.Lag,
			}
			if o.Err != nil {
				p.StartOffset = diagnose.Unknown
				p.Lag = diagnose.Unknown
				r.addUnknown(q, "the lag of some partitions", o.Err)
			}
			q.Partitions = append(q.Partitions, p)
		}
	}
}

// readTopics finds the leaders of the partitions, and the dead letter topics that do not exist.
func (r *queueReader) readTopics(ctx context.Context) {
	names := slices.AppendSeq(r.topics(), maps.Values(r.deadLetterTopics()))
	if len(names) == 0 {
		return
	}
	resp, err := Metadata(ctx, r.client, names...)
	if err != nil {
		for _, q := range r.queues {
			r.addUnknown(q, "the leaders of the partitions", err)
		}
		return
	}
	leaders := map[topicPartition]int32{}
	missing := map[string]bool{}
	for _, t := range resp.Topics {
		missing[text.OrEmpty(t.Topic)] = t.ErrorCode == kerr.UnknownTopicOrPartition.Code
		for _, p := range t.Partitions {
			leaders[topicPartition{text.OrEmpty(t.Topic), p.Partition}] = p.Leader
		}
	}
	for _, q := range r.queues {
		q.DeadLetterTopicMissing = missing[q.DeadLetterTopic]
		for i, p := range q.Partitions {
			if leader, known := leaders[topicPartition{p.Topic, p.Partition}]; known {
				q.Partitions[i].Leader = leader
			}
		}
	}
}

func (r *queueReader) topics() (topics []string) {
	for _, q := range r.queues {
		topics = append(topics, q.Topics()...)
	}
	return lists.Distinct(topics)
}

// deadLetterTopics returns the dead letter topic of each queue, without those that are known to be missing.
func (r *queueReader) deadLetterTopics() map[string]string {
	topics := map[string]string{}
	for name, q := range r.queues {
		if q.DeadLetterTopic != "" && !q.DeadLetterTopicMissing {
			topics[name] = q.DeadLetterTopic
		}
	}
	return topics
}

func (r *queueReader) readEnds(ctx context.Context) {
	logs := ListLogs(ctx, r.admin, r.topics()...)
	for _, q := range r.queues {
		for i := range q.Partitions {
			p := &q.Partitions[i]
			p.LogStartOffset = logs.Start(p.Topic, p.Partition)
			p.EndOffset = logs.End(p.Topic, p.Partition)
		}
	}
}

func (r *queueReader) countDead(ctx context.Context) {
	for name, count := range CountLetters(ctx, r.client, r.deadLetterTopics()) {
		q := r.queues[name]
		if errors.Is(count.Err, kerr.TopicAuthorizationFailed) { // name the topic, or the user would look for a right on the group
			count.Err = explain.For(count.Err, "", "topic %s", q.DeadLetterTopic)
		}
		if count.Err != nil {
			r.addUnknown(q, "the number of dead letters", count.Err)
		} else {
			q.Dead = count.Letters
		}
	}
}
