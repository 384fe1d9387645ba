package controller

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// The deletion of a topic waits for each broker in the topic's assignment. If a broker leaves the cluster for good, the operator
// "releases" it: the deletions go on without it. The controller removes it from the assignments in ZooKeeper, so that later
// controllers do not wait for it either.

// ReleaseFromDeletions lets the deletions of topics go on without a broker. If the broker is down, its logs stay on its disks. If it
// runs, it is released only from the topics whose replicas it has deleted, because its old logs would block a new topic of the same
// name.
//
// The result is that of Deletions afterwards. It is safe to repeat the call after an error.
func (c *Controller) ReleaseFromDeletions(ctx context.Context, broker int32) ([]replicastatus.Deletion, error) {
	return runInLoop(ctx, c, func(t *term) ([]replicastatus.Deletion, error) {
		if err := t.deleter.release(broker); err != nil {
			return nil, err
		}
		return t.deleter.describeAll(), nil
	})
}

func (x *deleter) release(broker int32) error {
	isDown := x.st.brokers[broker] == nil
	var released, undeleted []*deletion // undeleted: those of released whose replicas the broker still has
	for _, d := range x.inOrder() {
		switch isAwaited := slices.Contains(d.awaitedBrokers(), broker); {
		case isAwaited && isDown:
			undeleted = append(undeleted, d)
			released = append(released, d)
		case !isAwaited && slices.Contains(d.assignedBrokers(), broker):
			released = append(released, d)
		}
	}
	if err := x.requestRemoteDeletions(undeleted); err != nil {
		return err
	}
	failed, err := x.unassign(released, broker)
	if err != nil {
		return err
	}
	var givenUp []string
	for _, d := range undeleted {
		if failed[d.topic.name] == nil {
			d.giveUp(broker)
			x.due[d] = true
			givenUp = append(givenUp, d.topic.name)
		}
	}
	if len(givenUp) > 0 {
		const most = 10
		x.logger.Warn("deletions of topics go on without a decommissioned broker; empty its log directories before it starts again",
			"broker", broker, "topics", text.List(givenUp, most))
	}
	return x.resume()
}

// unassign removes a broker from the assignments and ISRs of topics that are being deleted. It returns the errors of the topics whose znodes
// could not be written.
func (x *deleter) unassign(deletions []*deletion, broker int32) (failed map[string]error, err error) {
	leaver := []int32{broker}
	assignments := newAssignments{}
	var withState []*partition
	for _, d := range deletions {
		others := lists.Without(d.awaitedBrokers(), leaver)
		if len(others) == 0 { // the deletion ends now, and removes the znode
			continue
		}
		for _, p := range d.topic.partitions {
			if !slices.Contains(p.assignment.Replicas, broker) {
				continue
			}
			replicas := lists.Without(p.assignment.Replicas, leaver)
			if len(replicas) == 0 {
				// A partition must have a replica. Name a broker for which the deletion waits anyway. Deleting a log that does
				// not exist is no error.
				replicas = others[:1]
			}
			assignments.add(p, zkmeta.ReplicaAssignment{Replicas: replicas})
			if p.hasStateZnode {
				withState = append(withState, p)
			}
		}
	}
	// The states come first. A new controller would assign a replica again that is still in the ISR; see adoptMove.
	next := func(p *partition) (zkmeta.PartitionState, bool) { return stateWithout(p.state, broker) }
	if err := x.writer.update(withState, next, sendNothing); err != nil {
		return nil, err
	}
	failed, err = x.mover.writeAssignments(assignments)
	if err != nil {
		return nil, err
	}
	for topic, partitions := range assignments {
		if failed[topic.name] != nil {
			continue
		}
		for number, a := range partitions {
			x.st.setAssignment(topic.partitions[number], a)
		}
	}
	return failed, nil
}

// stateWithout returns a partition's state without a broker, whose replica may be the last one in the ISR.
func stateWithout(s zkmeta.PartitionState, broker int32) (_ zkmeta.PartitionState, changed bool) {
	if s.Leader != broker && !slices.Contains(s.ISR, broker) {
		return s, false
	}
	if s.Leader == broker {
		s.Leader = zkmeta.NoLeader
	}
	s.LeaderEpoch++
	s.ISR = lists.Without(s.ISR, []int32{broker})
	return s, true
}

// requestRemoteDeletions makes sure that the remote segments of tiered topics will be deleted. Usually a broker asks for that when it
// deletes its replica, but the released broker may have had the only one.
func (x *deleter) requestRemoteDeletions(deletions []*deletion) error {
	entities := make([]zkmeta.ConfigEntity, len(deletions))
	for i, d := range deletions {
		entities[i] = zkmeta.TopicConfig(d.topic.name)
	}
	configs, err := x.zk.Configs.GetAll(x.ctx, entities)
	if err != nil {
		return fmt.Errorf("reading the configurations of topics that are being deleted: %w", err)
	}
	var running errgroup.Group
	running.SetLimit(topicsAtOnce)
	for _, c := range configs {
		mayBeTiered := c.Err != nil || x.cfg.Settings.Topic(c.Values).RemoteStorage
		if !mayBeTiered {
			continue
		}
		t := x.st.topics[c.Entity.Name()]
		request := zkmeta.RemoteDeletion{ID: t.id, Topic: t.name, Partitions: int32(len(t.partitions)), Broker: x.cfg.BrokerID}
		running.Go(func() error { return x.zk.RemoteDeletions.Add(x.ctx, request) })
	}
	return running.Wait()
}
