package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

type replicaID struct {
	protocol.TopicPartition
	broker int32
}

// removal is the progress of deleting one replica.
type removal int

const (
	removalWaiting removal = iota // the request is not sent yet
	removalStarted
	removalRetriesOnError // like removalStarted, but an error leads to another attempt; see brokerOnline
	removalDone
	removalIneligible // the broker is offline, or could not delete the replica
)

// deletion is the deletion of one topic. It is a pure state machine: each method handles
// one event, and start returns the replicas to delete next.
//
// All replicas are deleted at the same time. A replica that cannot be deleted blocks the
// deletion until its broker is back, or is given up. The topic's znodes remain meanwhile: they tell the
// controller that the broker still has to delete its replica.
type deletion struct {
	topic          *topic
	begun          bool // the partitions have no leader any more, and brokers know of the deletion
	replicas       map[replicaID]removal
	waiting        []replicaID // the replicas that start handles next; it skips those that are no longer removalWaiting
	undeletedCount int
	requestedAt    time.Time // when the deleter last asked a broker to delete a replica
}

func newDeletion(t *topic) *deletion {
	d := &deletion{topic: t, replicas: map[replicaID]removal{}}
	for _, p := range t.partitions {
		for _, id := range p.assignment.Replicas {
			d.enqueue(replicaID{p.TopicPartition, id})
		}
	}
	d.undeletedCount = len(d.replicas)
	return d
}

func (d *deletion) enqueue(r replicaID) {
	d.replicas[r] = removalWaiting
	d.waiting = append(d.waiting, r)
}

// start handles all waiting replicas. It returns the online ones, whose brokers must now
// delete them. The others become ineligible.
func (d *deletion) start(online func(id int32, tp protocol.TopicPartition) bool) []replicaID {
	var remove []replicaID
	for _, r := range d.waiting {
		if d.replicas[r] != removalWaiting {
			continue
		}
		if online(r.broker, r.TopicPartition) {
			d.replicas[r] = removalStarted
			remove = append(remove, r)
		} else {
			d.replicas[r] = removalIneligible
		}
	}
	d.waiting = nil
	slices.SortFunc(remove, func(a, b replicaID) int { return cmp.Or(a.Compare(b.TopicPartition), cmp.Compare(a.broker, b.broker)) })
	return remove
}

// replicaRemoved handles a broker's response to the deletion of a replica.
func (d *deletion) replicaRemoved(r replicaID, ok bool) {
	switch progress := d.replicas[r]; {
	case progress != removalStarted && progress != removalRetriesOnError: // the response belongs to an earlier attempt
	case ok:
		d.replicas[r] = removalDone
		d.undeletedCount--
	case progress == removalRetriesOnError:
		d.enqueue(r)
	default:
		d.replicas[r] = removalIneligible
	}
}

func (d *deletion) replicaOffline(r replicaID) {
	if progress, known := d.replicas[r]; known && progress != removalDone {
		d.replicas[r] = removalIneligible
	}
}

// brokerOnline handles a broker that is back, or whose log directory works again. The deletion of its remaining replicas is
// tried again. An attempt that has no response yet may have failed before the broker recovered. It therefore becomes
// removalRetriesOnError, so that such a failure does not block the deletion.
func (d *deletion) brokerOnline(broker int32) {
	for r, progress := range d.replicas {
		switch {
		case r.broker != broker:
		case progress == removalIneligible:
			d.enqueue(r)
		case progress == removalStarted:
			d.replicas[r] = removalRetriesOnError
		}
	}
}

// giveUp counts the replicas of a broker as deleted.
func (d *deletion) giveUp(broker int32) {
	for r, progress := range d.replicas {
		if r.broker == broker && progress != removalDone {
			d.replicas[r] = removalDone
			d.undeletedCount--
		}
	}
}

func (d *deletion) done() bool { return d.undeletedCount == 0 }

// storedPartitions returns, in order, the partitions that have a state in ZooKeeper. Brokers have not heard of any others.
func (d *deletion) storedPartitions() []*partition {
	return slices.DeleteFunc(inOrder(d.topic.partitions), func(p *partition) bool { return !p.hasStateZnode })
}

func (d *deletion) blockedBy() []int32 {
	return d.brokersWhere(func(progress removal) bool { return progress == removalIneligible })
}

func (d *deletion) awaitedBrokers() []int32 {
	return d.brokersWhere(func(progress removal) bool { return progress != removalDone })
}

func (d *deletion) brokersWhere(matches func(removal) bool) []int32 {
	var ids []int32
	for r, progress := range d.replicas {
		if matches(progress) && !slices.Contains(ids, r.broker) {
			ids = append(ids, r.broker)
		}
	}
	slices.Sort(ids)
	return ids
}

func (d *deletion) assignedBrokers() []int32 {
	var ids []int32
	for _, p := range d.topic.partitions {
		ids = append(ids, p.assignment.Replicas...)
	}
	slices.Sort(ids)
	return slices.Clone(slices.Compact(ids)) // frees the long list
}
