package records

import (
	"context"
	"maps"
	"sync"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// checkRemote is called when a Worker has got no records for a while. It returns a *RemoteError if the queue only seems empty,
// because its next records are in a remote store.
func (w *Worker) checkRemote(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	client := w.Reader.Client
	queue := sync.OnceValue(func() diagnose.Queue { // the group's progress is read only if some records are remote
		return admin.Queues(ctx, client, []admin.Group{admin.DescribeGroups(ctx, client, w.Group)[w.Group]}, w.Timeout)[0]
	})
	for leader, assigned := range w.partitionsByLeader {
		if err := w.checkRemoteAt(ctx, leader, assigned, queue); err != nil {
			return err
		}
	}
	return nil
}

// checkRemoteAt checks the partitions of one leader. The records from a log's start to its local start are only in the remote store.
func (w *Worker) checkRemoteAt(ctx context.Context, leader int32, assigned []sharePartition, queue func() diagnose.Queue) error {
	partitions := map[string][]int32{}
	for _, a := range assigned {
		topic := w.names[a.topicID]
		partitions[topic] = append(partitions[topic], a.partition)
	}
	broker := w.Reader.Client.Broker(int(leader))
	localStarts, localErr := admin.ListOffsets(ctx, broker, partitions, admin.EarliestLocal, admin.ReadUncommitted)
	logStarts, err := admin.ListOffsets(ctx, broker, partitions, admin.Earliest, admin.ReadUncommitted)
	if localErr != nil {
		return localErr
	}
	if err != nil {
		return err
	}
	if maps.EqualFunc(localStarts, logStarts, maps.Equal) { // nothing is remote
		return nil
	}
	if err := queue().Err; err != nil {
		return err
	}
	for _, p := range queue().Partitions {
		localStart, isOfThisLeader := localStarts[p.Topic][p.Partition]
		if !isOfThisLeader {
			continue
		}
		next := max(p.StartOffset, logStarts[p.Topic][p.Partition])
		if isRemote := next < localStart; isRemote && shouldDeliver(p) {
			return &RemoteError{Span{Topic: p.Topic, Partition: p.Partition, Next: next}, leader}
		}
	}
	return nil
}

// shouldDeliver is true if records of a queue's partition are ready and no limit holds them back, according to the leader's report.
// It is also true if there is no report.
func shouldDeliver(p diagnose.QueuePartition) bool {
	return p.Report == nil || (p.Report.Ready > 0 && p.Report.Limit == "")
}
