package admin

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// AddRetention finds out how close the unfinished records of queues are to being deleted, and sets the field Retention of each
// partition with a lag. It records in Queue.UnknownFacts what it could not find out. patience is the timeout of each of its two steps.
func AddRetention(ctx context.Context, client *kgo.Client, queues []diagnose.Queue, patience time.Duration) {
	lagging := kadm.TopicsSet{}
	for _, q := range queues {
		for _, p := range q.Partitions {
			if p.Lag > 0 {
				lagging.Add(p.Topic, p.Partition)
			}
		}
	}
	facts := readRetention(ctx, client, lagging, patience)
	var unknownFacts queueUnknowns
	for i := range queues {
		q := &queues[i]
		addUnknown := func(what string, err error) { unknownFacts.addUnknown(q, what, err) }
		for j := range q.Partitions {
			if p := &q.Partitions[j]; p.Lag > 0 {
				firstUnread := max(p.StartOffset, p.LogStartOffset) // the queue's start, unless that is deleted already
				p.Retention = facts[p.Topic].of(p.Partition, firstUnread, p.EndOffset, addUnknown)
			}
		}
	}
}
