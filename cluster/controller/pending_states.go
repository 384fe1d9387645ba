package controller

import "slices"

// pendingStates holds the UpdateMetadata changes that the controller has not sent to one broker yet. All brokers share the changes,
// so each pendingStates holds only pointers.
//
// The method add appends changes to s.incoming. The method take moves them into a request, or into a waiting queue if they
// cannot be sent yet. If the request fails, putBack keeps them for the next one.
//
// The changes of a topic are sent in order. If the broker hosts partitions of a change, the change waits until the broker has
// received their roles. Otherwise clients would use a leader that does not know that it leads. The changes of other topics may
// overtake a waiting change.
//
// Changes have ascending numbers. A whole state has a number too, and includes all changes up to that number, so those need not be
// sent any more.
type pendingStates struct {
	deletions changeQueue      // deletions of topics; they bypass the other queues
	toResend  changeQueue      // the changes of a request that has failed
	incoming  [][]*stateChange // the changes that are not examined yet; the inner lists are shared with other brokers

	// These queues hold the changes that wait, either for roles or for an earlier change of their topic. The roles of new
	// partitions are sent first, so their changes have a queue of their own.
	waitingNew, waitingOthers changeQueue
	waitingTopics             map[*topic]waitingTopic

	replacedUpTo int64 // a whole state has replaced the changes up to this number
	partitions   int   // the number of partitions in all changes except deletions
}

// waitingTopic says in which queue the waiting changes of a topic are, and how many there are.
type waitingTopic struct {
	inWaitingNew bool // otherwise they are in waitingOthers
	changes      int
}

type changeQueue []*stateChange

func (q *changeQueue) pop() *stateChange {
	first := (*q)[0]
	*q = (*q)[1:]
	if len(*q) == 0 {
		*q = nil // frees the array
	}
	return first
}

// changeBatch collects the changes for one request.
type changeBatch struct {
	changes []*stateChange
	room    int // how many more partitions fit; the first change always fits
}

func (b *changeBatch) fits(c *stateChange) bool {
	return len(b.changes) == 0 || c.partitions.Count <= b.room
}

func (b *changeBatch) add(c *stateChange) {
	b.changes = append(b.changes, c)
	b.room -= c.partitions.Count
}

// add queues changes. partitions is their total number of partitions.
func (s *pendingStates) add(changes []*stateChange, partitions int) {
	if len(changes) > 0 {
		s.incoming = append(s.incoming, changes)
		s.partitions += partitions
	}
}

func (s *pendingStates) addDeletions(deletions []*stateChange) {
	s.deletions = append(s.deletions, deletions...)
}

// dropUpTo drops all pending changes except deletions, because a whole state includes them. number is the number of that whole state.
func (s *pendingStates) dropUpTo(number int64) {
	*s = pendingStates{deletions: s.deletions, replacedUpTo: number}
}

// takeDeletions removes and returns deletions whose number is at most upTo. Together they have at most maxPartitions, unless a
// single deletion is larger. upTo lets the caller hold back the deletions that must follow a pending whole state.
func (s *pendingStates) takeDeletions(maxPartitions int, upTo int64) []*stateChange {
	b := changeBatch{room: maxPartitions}
	for len(s.deletions) > 0 && s.deletions[0].number <= upTo && b.fits(s.deletions[0]) {
		b.add(s.deletions.pop())
	}
	return b.changes
}

// take removes and returns changes that need not wait. Together they have at most maxPartitions, unless a single change is
// larger. waitsForRole reports whether the broker still lacks roles for a change.
func (s *pendingStates) take(maxPartitions int, waitsForRole func(*stateChange) bool) []*stateChange {
	b := changeBatch{room: maxPartitions}
	for len(s.toResend) > 0 {
		s.release(s.toResend.pop(), &b) // no need to check the room: these changes fitted into one request before
	}
	s.takeWaiting(&s.waitingNew, &b, waitsForRole)
	s.takeWaiting(&s.waitingOthers, &b, waitsForRole)
	s.takeIncoming(&b, waitsForRole)
	return b.changes
}

// takeWaiting moves changes from the front of q to b. It stops at the first change that still has to wait. The later ones
// must wait too, because roles are sent in the same order.
func (s *pendingStates) takeWaiting(q *changeQueue, b *changeBatch, waitsForRole func(*stateChange) bool) {
	for len(*q) > 0 && b.fits((*q)[0]) && !waitsForRole((*q)[0]) {
		c := q.pop()
		s.release(c, b)
		w := s.waitingTopics[c.topic]
		w.changes--
		s.waitingTopics[c.topic] = w
		if w.changes == 0 {
			delete(s.waitingTopics, c.topic)
		}
	}
	if len(s.waitingTopics) == 0 {
		s.waitingTopics = nil // an empty map would keep its memory
	}
}

// takeIncoming moves incoming changes to b until b is full. Changes that have to wait go to the waiting queues instead.
func (s *pendingStates) takeIncoming(b *changeBatch, waitsForRole func(*stateChange) bool) {
	for len(s.incoming) > 0 {
		for len(s.incoming[0]) > 0 {
			c := s.incoming[0][0]
			switch {
			case s.waitingTopics[c.topic].changes > 0: // it must not overtake an earlier change of its topic
				s.wait(c)
			case waitsForRole(c):
				s.wait(c)
			case b.fits(c):
				s.release(c, b)
			default:
				return
			}
			s.incoming[0] = s.incoming[0][1:]
		}
		s.incoming[0] = nil
		s.incoming = s.incoming[1:]
	}
}

// wait puts a change behind the waiting ones of its topic.
func (s *pendingStates) wait(c *stateChange) {
	w := s.waitingTopics[c.topic]
	if w.changes == 0 { // the first waiting change chooses the queue; later ones use the same queue, and so stay in order
		w.inWaitingNew = c.hasNewPartition
	}
	w.changes++
	if s.waitingTopics == nil {
		s.waitingTopics = map[*topic]waitingTopic{}
	}
	s.waitingTopics[c.topic] = w
	if w.inWaitingNew {
		s.waitingNew = append(s.waitingNew, c)
	} else {
		s.waitingOthers = append(s.waitingOthers, c)
	}
}

// release stops counting a change as pending, and adds it to a batch. It drops the change if its topic is gone: the deletion of a
// topic is sent before other changes, so this change would bring the topic back.
func (s *pendingStates) release(c *stateChange, b *changeBatch) {
	s.partitions -= c.partitions.Count
	if !c.topic.gone.Load() {
		b.add(c)
	}
}

// putBack queues changes again that could not be delivered, except those that a whole state has replaced meanwhile.
func (s *pendingStates) putBack(changes []*stateChange) {
	for _, c := range changes {
		if c.number > s.replacedUpTo {
			s.toResend = append(s.toResend, c)
			s.partitions += c.partitions.Count
		}
	}
}

func (s *pendingStates) putBackDeletions(changes []*stateChange) {
	s.deletions = slices.Concat(changes, s.deletions)
}
