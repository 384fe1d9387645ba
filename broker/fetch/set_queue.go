package fetch

import (
	"slices"

	"github.com/gracchus-mq/gracchus/replica"
)

// The queue of a partitionSet lists the partitions that the next read must look at, by their index in the set. A partition that
// the set watches calls Changed after each change, which queues it.
//
// Only a change that the reader awaits also wakes the waiting fetch, s.delayed. A consumer awaits a higher high watermark. A
// follower awaits an append, and can await the high watermark too.

// queueState says whether a partition is in the queue, and how urgently it needs a read.
type queueState uint8

const (
	notQueued    queueState = iota
	queuedNotDue            // it has had only changes that the reader does not await
	queuedDue               // it has had an awaited change, or a fetch has queued it
)

// interrupt ends the wait of the fetch that uses the set. Any goroutine may call it.
func (s *partitionSet) interrupt() {
	s.mu.Lock()
	d := s.delayed
	s.delayed = nil
	s.interrupted = true
	s.mu.Unlock()
	if d != nil {
		d.resume()
	}
}

// enqueue puts partitions into the queue. It does not wake a delayed fetch.
func (s *partitionSet) enqueue(indexes ...uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, index := range indexes {
		if s.queueStates[index] == notQueued {
			s.queue = append(s.queue, index)
		}
		s.queueStates[index] = queuedDue
	}
}

// markAllForReading replaces the queue by all partitions, in the order of the full request.
func (s *partitionSet) markAllForReading() {
	all := s.takeAll(nil)
	s.enqueue(all...)
}

// putBackInFront puts partitions that a fetch has taken, but not read, back at the front of the queue. A partition that was queued
// again meanwhile keeps its place.
func (s *partitionSet) putBackInFront(indexes []uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	indexes = slices.DeleteFunc(slices.Clone(indexes), func(index uint32) bool { return s.queueStates[index] != notQueued })
	for _, index := range indexes {
		s.queueStates[index] = queuedDue
	}
	s.queue = append(indexes, s.queue...)
}

// takeQueue empties the queue into a slice.
func (s *partitionSet) takeQueue(into []uint32) []uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	into = append(into[:0], s.queue...)
	s.clearQueue()
	return into
}

// clearQueue empties the queue. The caller holds mu, and will read the queued partitions.
func (s *partitionSet) clearQueue() {
	for _, index := range s.queue {
		s.queueStates[index] = notQueued
	}
	s.queue = s.queue[:0]
	s.changed = false
}

// takeAll empties the queue, and returns all indexes in the order of the full request. The result may include unused indexes,
// which the collector skips.
func (s *partitionSet) takeAll(into []uint32) []uint32 {
	into = slices.Grow(into[:0], len(s.entries))
	s.mu.Lock()
	s.clearQueue()
	s.mu.Unlock()
	if len(s.order) > 0 {
		return append(into, s.order...)
	}
	for index := range s.entries {
		into = append(into, uint32(index))
	}
	return into
}

// Changed implements replica.Watcher. It queues a partition that has changed. If the change is awaited and a fetch waits, it
// returns the function that continues that fetch.
//
// If an awaited change finds the partition in the state queuedDue, nobody has read it since it became due. Changed then ends the
// watch, so that sessions of consumers that no longer fetch do not slow down every append. No change is missed: the partition is in
// the queue, and the next read watches it again.
func (s *partitionSet) Changed(index uint32, isAwaited bool) (resume func()) {
	var toUnwatch partition
	s.mu.Lock()
	if s.queueStates[index] == notQueued {
		s.queueStates[index] = queuedNotDue
		s.queue = append(s.queue, index)
	}
	if isAwaited {
		if s.queueStates[index] == queuedDue {
			toUnwatch = s.watched[index]
			s.watched[index] = nil
		}
		s.queueStates[index] = queuedDue
		s.changed = true
		if s.delayed != nil {
			resume = s.delayed.resume
			s.delayed = nil
		}
	}
	s.mu.Unlock()
	if toUnwatch != nil {
		// A fetch may have watched the partition again since the unlock. The partition then has two watches with this index, and
		// Unwatch removes only one of them.
		toUnwatch.Unwatch(s, index)
	}
	return resume
}

// watch starts to watch a partition. It reports false if the partition was watched already. If it reports true, the partition
// may have changed just before the watch began, and the caller must check for that.
//
// The order of the last two steps matters. Changed can run at any time, and ends the watch that it finds in s.watched. If s.watched
// were set before p.Watch, Changed could try to end a watch that has not begun. That watch would then begin, and nothing would end
// it.
func (s *partitionSet) watch(index uint32) bool {
	p, wakingChanges := s.entries[index].partition, s.awaited
	if s.entries[index].awaitsHighWatermark {
		wakingChanges |= replica.Commits
	}
	s.mu.Lock()
	was := s.watched[index]
	s.mu.Unlock()
	if was != nil {
		return false
	}
	p.Watch(s, index, wakingChanges)
	s.mu.Lock()
	s.watched[index] = p
	s.mu.Unlock()
	return true
}

func (s *partitionSet) unwatch(index uint32) {
	s.mu.Lock()
	p := s.watched[index]
	s.watched[index] = nil
	s.mu.Unlock()
	if p != nil {
		p.Unwatch(s, index)
	}
}
