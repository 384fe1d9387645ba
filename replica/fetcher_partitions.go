package replica

import (
	"maps"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file adds partitions to a fetcher, and removes them. Any goroutine may queue a change. The fetcher applies it between two requests.

// assignment gives a fetcher a partition, or takes it away.
type assignment struct {
	role       *role // has the leader epoch and the log; nil: stop fetching the partition
	wasFetched bool  // another fetcher has already fetched the partition in this role
}

// queueChange gives a partition another role, or takes it away. A new role ends the fetcher's pause after a failure.
//
// A request that is waiting at the leader is not interrupted, although it lacks the new partition. That causes little delay:
// a broker that has just become a leader ends the waiting fetches of the partition's in-sync followers (expected_followers.go).
func (f *fetcher) queueChange(p *Partition, a assignment) {
	f.changesMu.Lock()
	f.changes[p] = a
	f.changesMu.Unlock()
	// A removal does not wake the fetcher. Otherwise it would dial a dead leader again for each partition that moves away.
	if a.role != nil {
		async.Signal(f.wakeup)
	}
}

// applyRoleChanges updates the fetched partitions to their new roles.
func (f *fetcher) applyRoleChanges() {
	for p, a := range f.takeChanges() {
		if old := f.partitions[p]; old != nil {
			f.drop(old)
		}
		if a.role != nil {
			f.add(p, a)
		}
	}
	f.numPartitions.Store(int64(len(f.partitions)))
	// A session identifies all topics by id, or all by name. If that changes, it must begin again.
	if byName := f.withoutTopicID > 0; byName != f.session.useTopicNames {
		f.session.useTopicNames = byName
		clear(f.byTarget)
		for _, fp := range f.partitions {
			fp.target = f.targetOf(fp)
			f.byTarget[fp.target] = fp
		}
		f.restartSession()
	}
}

// takeChanges returns the queued changes, and empties the queue.
func (f *fetcher) takeChanges() map[*Partition]assignment {
	f.changesMu.Lock()
	defer f.changesMu.Unlock()
	if len(f.changes) == 0 {
		return nil
	}
	changes := f.changes
	f.changes = map[*Partition]assignment{}
	return changes
}

func (f *fetcher) add(p *Partition, a assignment) {
	r := a.role
	// r.adding means that a reassignment is adding this replica, which then has a whole log to replicate.
	fp := &fetchedPartition{partition: p, role: r, id: r.log.Metadata.TopicID(), catchingUp: r.adding}
	fp.target = f.targetOf(fp)
	f.partitions[p] = fp
	f.byTarget[fp.target] = fp
	if fp.id.IsZero() {
		f.withoutTopicID++
	}
	f.watchDoubt(fp)
	// beginFollowing may truncate the log to its high watermark. It must run only once for a role: a second call could truncate
	// records that the leader has committed since the first.
	if !a.wasFetched {
		if err := p.replicator.beginFollowing(r); err != nil {
			f.handleResult(fp, err) // usually delays the partition
			return
		}
	}
	f.addOrQueue(fp)
}

// addOrQueue adds a partition to the session, or queues it if it has a backlog. Only a limited number of backlogs are replicated at a
// time.
func (f *fetcher) addOrQueue(fp *fetchedPartition) {
	if fp.role.needsSync() { // the next fetch acknowledges all records of the log
		f.unsynced = append(f.unsynced, fp)
	}
	if fp.catchingUp {
		f.backlogs.queued = append(f.backlogs.queued, fp)
	} else {
		f.session.add(fp)
	}
}

func (f *fetcher) drop(fp *fetchedPartition) {
	if fp.remoteStart != nil { // a background task is moving the log past the records that only tiered storage has
		fp.remoteStart.cancel()
	}
	f.leaveOut(fp)
	delete(f.partitions, fp.partition)
	delete(f.delays.dueAt, fp)
	delete(f.lagging, fp)
	delete(f.inDoubt, fp)
	if f.byTarget[fp.target] == fp { // another partition may have taken over the entry
		delete(f.byTarget, fp.target)
	}
	if fp.id.IsZero() {
		f.withoutTopicID--
	}
}

func (f *fetcher) targetOf(fp *fetchedPartition) fetchTarget {
	t := fetchTarget{partition: fp.partition.tp.Partition}
	if f.session.useTopicNames {
		t.topic = fp.partition.tp.Topic
	} else {
		t.id = fp.id
	}
	return t
}

// leaveOut removes a partition from the session and from the active backlogs.
func (f *fetcher) leaveOut(fp *fetchedPartition) {
	f.session.remove(fp)
	delete(f.backlogs.active, fp)
}

// restartSession begins a new session with all partitions that are neither delayed nor queued.
func (f *fetcher) restartSession() {
	f.session.reset(func(yield func(*fetchedPartition) bool) {
		for fp := range maps.Values(f.partitions) {
			_, delayed := f.delays.dueAt[fp]
			if delayed || !f.backlogs.mayFetch(fp) {
				continue
			}
			if !yield(fp) {
				return
			}
		}
	})
}
