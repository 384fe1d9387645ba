package controller

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// topicsAtOnce is for how many topics the deleter writes to ZooKeeper in parallel.
const topicsAtOnce = 32

// deleter deletes topics. For each topic, it removes the leaders, asks the brokers to delete all replicas, and finally deletes the
// znodes. A deletion in st.deletions tracks which replicas of a topic are gone. Only the controller's event loop calls the deleter.
type deleter struct {
	*shared
	writer *stateWriter
	mover  *mover
	topics *topicReader
	// requests follows /admin/delete_topics. It reads only what has changed, because thousands of requests may wait for a broker.
	requests *zkmeta.TopicList

	// due holds the deletions that have changed since the last call of resume. Only these are checked, because thousands of
	// others may be waiting for a broker.
	due map[*deletion]bool
}

func (x *deleter) startRequested() error {
	if err := x.readRequests(); err != nil {
		return err
	}
	return x.resume()
}

// readRequests reads the requests in /admin/delete_topics and sets the watch. It creates a deletion for each new request. From then
// on the partitions of these topics get no leader.
func (x *deleter) readRequests() error {
	if _, err := x.requests.Next(x.ctx, x.watch.deletions); err != nil {
		return err
	}
	// An old request can lack a deletion too, for example if its topic's znode was unreadable.
	var names []string
	for name := range x.requests.Names() {
		if x.st.deletions[name] == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	enabled := x.cfg.Settings.Broker().Topics.DeleteEnable
	var drop []string // the requests that are removed without being carried out
	var toDelete []*topic
	for _, name := range names {
		topic, known := x.st.topics[name]
		switch {
		case !enabled:
			drop = append(drop, name)
		case !known && !x.topics.unreadable[name]:
			drop = append(drop, name)
		case !known:
			x.logger.Error("cannot read the znode of a topic that is to be deleted; the topic is not deleted", "topic", name)
		default:
			toDelete = append(toDelete, topic)
		}
	}
	toDelete, protected, err := x.withoutProtected(toDelete)
	if err != nil {
		return err
	}
	drop = append(drop, protected...)
	if err := x.mover.endMovesOfDeleted(toDelete); err != nil {
		return err
	}
	for _, topic := range toDelete {
		d := newDeletion(topic)
		x.st.deletions[topic.name] = d
		x.due[d] = true
		for _, p := range topic.partitions {
			x.st.excludeFromElections(p, statusDeleting)
		}
	}
	if len(drop) == 0 {
		return nil
	}
	x.logger.Debug("dropping requests to delete topics that do not exist or are protected, or because delete.topic.enable is false",
		"topics", drop, "delete.topic.enable", enabled)
	return x.fenced.DropDeletionRequests(x.ctx, drop)
}

// withoutProtected returns the topics that may be deleted, and the names of those that a rule protects. Old tools write their
// requests to ZooKeeper, so no broker has checked these. A request that a broker has checked stays valid under a later rule, because
// an earlier controller may have deleted some of the replicas already.
func (x *deleter) withoutProtected(requested []*topic) (allowed []*topic, protected []string, err error) {
	if len(requested) == 0 {
		return nil, nil, nil
	}
	rules, err := x.rules.Current(x.ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, topic := range requested {
		refusal := rules.CheckDeletion(topic.name)
		isAllowed := refusal == nil
		if !isAllowed {
			isAllowed, err = x.zk.Topics.DeletionWasChecked(x.ctx, topic.name)
			if err != nil {
				return nil, nil, err
			}
		}
		if isAllowed {
			allowed = append(allowed, topic)
			continue
		}
		x.logger.Warn("refused a request in ZooKeeper to delete a topic", "topic", topic.name, "err", refusal)
		protected = append(protected, topic.name)
	}
	return allowed, protected, nil
}

// resume advances the deletions that have changed as far as possible.
func (x *deleter) resume() error {
	if len(x.due) == 0 {
		return nil
	}
	due := slices.SortedFunc(maps.Keys(x.due), compareNames)
	hasEnded := func(d *deletion) bool { return x.st.deletions[d.topic.name] != d }
	due = slices.DeleteFunc(due, hasEnded)
	x.due = map[*deletion]bool{}
	var done, notBegun []*deletion
	for _, d := range due {
		if d.done() {
			done = append(done, d)
		} else if !d.begun {
			notBegun = append(notBegun, d)
		}
	}
	if err := x.begin(notBegun); err != nil {
		return err
	}
	// Send StopReplica requests that delete the replicas. Brokers accept deletionEpoch whatever leader epoch they know.
	var b brokerUpdates
	for _, d := range due {
		for _, r := range d.start(x.st.online) {
			b.addStop(r.broker, r.TopicPartition, stop{leaderEpoch: deletionEpoch, remove: true})
			d.requestedAt = time.Now()
		}
	}
	b.enqueue(x.st)
	return x.finish(done)
}

func (x *deleter) inOrder() []*deletion {
	return slices.SortedFunc(maps.Values(x.st.deletions), compareNames)
}

func compareNames(a, b *deletion) int { return strings.Compare(a.topic.name, b.topic.name) }

// begin removes the leaders of the topics' partitions, in ZooKeeper and on all
// brokers.
func (x *deleter) begin(deletions []*deletion) error {
	var all []*partition
	for _, d := range deletions {
		d.begun = true
		x.logger.Debug("deleting a topic", "topic", d.topic.name)
		all = append(all, d.storedPartitions()...)
	}
	b := brokerUpdates{states: all} // UpdateMetadata tells all brokers that these partitions are being deleted
	b.enqueue(x.st)
	// The new state in ZooKeeper is the result of an election in which all online replicas leave.
	next := func(p *partition) (zkmeta.PartitionState, bool) {
		willBeStopped := func(id int32) bool { return x.st.onlineOrShuttingDown(id, p.TopicPartition) }
		return x.st.choose(p, election.Event{Kind: election.ReplicasStopped, Leaves: willBeStopped})
	}
	return x.writer.update(all, next, sendNothing)
}

// sendNothing is the writtenFunc for partitions that are being deleted. Their replicas get StopReplica, and need no LeaderAndIsr.
func sendNothing(*brokerUpdates, *partition) {}

// finish deletes the znodes of topics whose replicas are all deleted. Deleting one topic takes
// several dependent operations, so several topics are deleted in parallel.
func (x *deleter) finish(done []*deletion) error {
	// Topics that were restored from a backup are protected against the loss of records. End that protection for the deleted ones.
	if err := x.forgetRestored(done); err != nil {
		return err
	}
	errs := make([]error, len(done))
	var running errgroup.Group
	running.SetLimit(topicsAtOnce)
	for i, d := range done {
		running.Go(func() error {
			errs[i] = x.fenced.FinishTopicDeletion(x.ctx, d.topic.name)
			return nil
		})
	}
	running.Wait()
	for i, d := range done {
		if errs[i] == nil {
			x.logger.Info("deleted a topic", "topic", d.topic.name)
			x.st.removeTopic(d.topic.name)
		}
	}
	return errors.Join(errs...)
}

func (x *deleter) handleResponse(r brokerResponse) {
	for tp, code := range r.stops {
		// A replica is deleted for a reassignment, or with its topic. The response does not say which, so pass the result to both.
		x.st.onRemovedReplicaDeleted(replicaID{tp, r.broker}, code == 0)
		d := x.st.deletions[tp.Topic]
		if d == nil {
			continue
		}
		d.replicaRemoved(replicaID{tp, r.broker}, code == 0)
		x.due[d] = true
		if code != 0 {
			x.logger.Warn("a broker could not delete a replica; trying again when the broker restarts or its log directory works again",
				"partition", tp, "broker", r.broker, "code", code)
		}
	}
}

// block makes all deletions wait for their offline replicas, and logs the brokers that each deletion waits for.
func (x *deleter) block(offline func(id int32, tp protocol.TopicPartition) bool) {
	for _, d := range x.st.deletions {
		for r := range d.replicas {
			if offline(r.broker, r.TopicPartition) {
				d.replicaOffline(r)
			}
		}
		if blocking := d.blockedBy(); len(blocking) > 0 {
			x.logger.Info("the deletion of a topic waits for offline brokers", "topic", d.topic.name, "brokers", blocking)
		}
	}
}

// retry resumes deletions that these brokers have blocked. Replicas in log directories
// that were offline are tried, too: the broker's response tells whether they are online again.
func (x *deleter) retry(ids []int32) error {
	if len(ids) == 0 {
		return nil
	}
	for _, d := range x.st.deletions {
		for _, id := range ids {
			d.brokerOnline(id)
		}
		x.due[d] = true
		for r := range d.replicas {
			if b := x.st.brokers[r.broker]; b != nil && slices.Contains(ids, r.broker) {
				delete(b.offline, r.TopicPartition) // count the replica as online again, or deletion.start would skip it
			}
		}
	}
	return x.resume()
}

// storedPartitions returns, in order, the partitions that are being deleted and have a state in ZooKeeper.
func (x *deleter) storedPartitions() (all []*partition) {
	for _, d := range x.inOrder() {
		all = append(all, d.storedPartitions()...)
	}
	return all
}
