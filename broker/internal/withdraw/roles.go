package withdraw

import (
	"context"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// CheckRoles reads from ZooKeeper whether the controller has moved leaderships away from this broker, and gives those up. Normally
// the controller sends a broker its roles, but it may have been unable to reach this one. CheckRoles also writes the new states
// into the view, so that clients find the new leaders.
func (b *Broker) CheckRoles(ctx context.Context) error {
	entries, err := b.movedAway(ctx)
	if err != nil {
		return err
	}
	view := b.View.Snapshot()
	var changes []replica.RoleChange
	var updates []cluster.TopicUpdate
	indexes := map[string]int{} // the index of each topic in updates
	for _, e := range entries {
		known, inView := view.Partition(e.TopicPartition)
		if !inView { // the state in ZooKeeper has no list of replicas, so the role cannot be built without the view
			continue
		}
		topic, _ := view.Topic(e.Topic)
		change := roleOf(e, topic.ID, known.Replicas)
		// A departure in the state records that this broker had left, and so has no records of later leader epochs.
		if _, hasDeparted := e.State.DepartureOf(b.ID); hasDeparted {
			change.Leader = cluster.NoLeader // elections assume that it fetches nothing until it has registered again
		}
		changes = append(changes, change)
		update := protocol.TopicEntry(&updates, indexes, e.Topic, func() cluster.TopicUpdate {
			return cluster.TopicUpdate{Name: e.Topic, ID: topic.ID}
		})
		update.Partitions = append(update.Partitions, withState(*known, e))
	}
	if len(changes) == 0 {
		return nil
	}
	b.Logger.Warn("the controller has moved leaderships away from this broker, and could not tell it", "partitions", len(changes))
	b.View.Refresh(updates)
	b.Replicas.Roles.GiveUp(ctx, changes)
	return nil
}

// statesAtATime is how many states of partitions are read together. That is enough to fill the pipeline to ZooKeeper. Each
// read holds about 1 KB until the whole group has ended.
const statesAtATime = 4096

// movedAway returns the states of the partitions that this broker leads, and that have a newer leader in ZooKeeper.
func (b *Broker) movedAway(ctx context.Context) (moved []zkmeta.PartitionEntry, err error) {
	var led []protocol.TopicPartition
	var epochs []int32 // the leader epoch of each partition in led
	for p := range b.Replicas.All() {
		if epoch, leads := p.Leads(); leads {
			led = append(led, p.TopicPartition())
			epochs = append(epochs, epoch)
		}
	}
	for part := range slices.Chunk(led, statesAtATime) {
		entries, err := b.Topics.PartitionStates(ctx, part)
		if err != nil {
			return nil, err
		}
		for i, e := range entries {
			if e.Err != nil { // the state is missing or cannot be decoded, so it names no new leader
				continue
			}
			if e.State.Leader != b.ID && e.State.LeaderEpoch > epochs[i] {
				moved = append(moved, e)
			}
		}
		epochs = epochs[len(part):] // so that epochs[0] belongs to the first partition of the next chunk
	}
	return moved, nil
}

// roleOf converts a state from ZooKeeper to what the controller's LeaderAndIsr request would have said.
func roleOf(e zkmeta.PartitionEntry, id protocol.TopicID, replicas []int32) replica.RoleChange {
	return replica.RoleChange{
		Partition:       e.TopicPartition,
		TopicID:         id,
		Replicas:        replicas,
		PartitionEpoch:  e.ZkVersion,
		Leader:          e.State.Leader,
		LeaderEpoch:     e.State.LeaderEpoch,
		ISR:             e.State.ISR,
		ControllerEpoch: e.State.ControllerEpoch,
	}
}

// withState returns a partition of the view with its state replaced by the one from ZooKeeper.
func withState(p cluster.Partition, e zkmeta.PartitionEntry) cluster.Partition {
	p.Leader = e.State.Leader
	p.LeaderEpoch = e.State.LeaderEpoch
	p.ISR = e.State.ISR
	p.ELR = e.State.ELR
	p.ControllerEpoch = e.State.ControllerEpoch
	p.PartitionEpoch = e.ZkVersion
	p.AfterUnclean = e.State.AfterUnclean
	return p
}
