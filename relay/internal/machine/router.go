package machine

import (
	"math/bits"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// A record that no route matches goes to the alternate topic, or else to the failed topic.
//
// A target partition's queue has references to records in the relay's log. While the partitions of a topic are unknown, its
// records wait in one queue with the partition state.Unassigned.
//
// A queued record has a kind, which says why it is forwarded. Some kinds also store a number with details.

// router decides to which target partitions a record goes, and puts it into the queue of each.
type router struct {
	queues     *state.Queues
	partitions func(topic string) int32 // returns the number of partitions, or 0 if it is unknown
	settings   *relayconfig.Settings
	subject    *relayconfig.Subject // the current record, against which the routes' conditions are matched
	routeBytes int                  // the total length of the routes' targets and conditions; the method cost uses it
	lookups    []lookup             // one for each route
}

// lookup caches what the current Step has looked up for the target of a route.
type lookup struct {
	partitions int32        // the result of usablePartitionCount; valid if queue is set
	queue      *state.Queue // the queue that got the last record; nil before the first record
}

func (r *router) setSettings(s *relayconfig.Settings) {
	r.settings = s
	r.subject = relayconfig.NewSubject(s.Routes)
	r.routeBytes = 0
	r.lookups = make([]lookup, len(s.Routes))
	for _, route := range s.Routes {
		r.routeBytes += len(route.Target) + len(route.Condition.String())
	}
}

// begin is called at the start of a Step. It clears the lookups, because the partitions of the
// targets may have changed.
func (r *router) begin() { clear(r.lookups) }

// end is called at the end of a Step. It clears the subject, which would keep the last record's
// batch in memory.
func (r *router) end() { r.subject.Clear() }

// cost estimates the work of routing a record of this size. The unit is bytes, as in Limits.WorkBytes, which limits the work of one
// Step. Besides its own bytes, a record costs a fixed amount, and an amount that grows with the routes that it is matched against.
func (r *router) cost(size int32) int {
	const perRecord = 64
	return int(size) + perRecord + r.routeBytes/4
}

// route queues a record for each route whose condition it meets. The conditions see the record and its routing key.
func (r *router) route(m *message, routingKey []byte) {
	r.subject.Set(routingKey, m.Record)
	const noNumber = 0 // the kind Routed has no details
	rec := state.NewQueued(m.location, m.size(), state.Routed, noNumber)
	routed := false
	for i := range r.settings.Routes {
		if route := &r.settings.Routes[i]; route.Condition.Matches(r.subject) {
			r.pushCached(route.Target, &r.lookups[i], m, rec)
			routed = true
		}
	}
	if routed {
		return
	}
	if r.settings.AlternateTopic != "" {
		r.push(r.settings.AlternateTopic, m, rec)
	} else {
		r.fail(m, state.Unrouted, noTargetAtFault)
	}
}

// pushCached queues a record for the target of a route. It uses the route's cache to save map lookups.
func (r *router) pushCached(topic string, cache *lookup, m *message, rec state.Queued) {
	q := cache.queue
	if q == nil {
		cache.partitions = r.usablePartitionCount(topic)
	}
	target := r.choose(topic, cache.partitions, m)
	// Reuse the last record's queue if the partition is the same. A queue that has become empty is no longer valid.
	if q != nil && len(q.Records) > 0 && q.Target.Partition == target.Partition {
		r.queues.Append(q, rec)
	} else {
		cache.queue = r.queues.Push(target, rec)
	}
}

// check queues a check of a half message. number counts the message's checks.
func (r *router) check(m *message, number int) {
	r.push(r.settings.CheckTopic, m, state.NewQueued(m.location, m.size(), state.Check, number))
}

// noTargetAtFault tells router.fail that a record has failed by itself, and not because a target has refused it.
const noTargetAtFault = ""

// fail queues a record for the failed topic. target is the topic that has not taken the record, or noTargetAtFault.
func (r *router) fail(m *message, why state.Kind, target string) {
	targetNumber := 0 // a record stores a number in place of the topic's name; 0 means none
	if target != noTargetAtFault {
		targetNumber = r.queues.NameNumber(target)
	}
	r.push(r.settings.FailedTopic, m, state.NewQueued(m.location, m.size(), why, targetNumber))
}

// topicFor returns the topic in which a queued record belongs now. A routed record keeps the topic that it was queued for. Checks
// and failed records go to the topic that the settings name now, so that an operator can replace a broken topic.
func (r *router) topicFor(rec state.Queued, queuedFor string) string {
	switch rec.Kind() {
	case state.Routed:
		return queuedFor
	case state.Check:
		return r.settings.CheckTopic
	}
	return r.settings.FailedTopic
}

// push chooses a partition of the topic, and puts rec into its queue.
func (r *router) push(topic string, m *message, rec state.Queued) {
	target := r.choose(topic, r.usablePartitionCount(topic), m)
	r.queues.Push(target, rec)
}

// usablePartitionCount returns the number of partitions that a new record can go to. It is 0 while earlier records wait for the
// topic's partitions, so that the new one does not overtake them.
func (r *router) usablePartitionCount(topic string) int32 {
	if r.queues.Get(protocol.TopicPartition{Topic: topic, Partition: state.Unassigned}) != nil {
		return 0
	}
	return r.partitions(topic)
}

// choose returns the partition for a record. With a key, it is the one that Java's producer would choose. Without a key it follows from
// the offset, so that a leader who repeats a lost step chooses the same partition, and finds the forwarded record there. If partitions
// is 0, the result is state.Unassigned.
func (r *router) choose(topic string, partitions int32, m *message) protocol.TopicPartition {
	target := protocol.TopicPartition{Topic: topic, Partition: state.Unassigned}
	switch n := uint32(partitions); {
	case n == 0: // the partition stays Unassigned
	case n == 1:
		target.Partition = 0
	case m.Key != nil:
		target.Partition = protocol.PartitionForKey(m.Key, int32(n))
	default:
		const goldenRatio = 0x9e3779b97f4a7c15 // its multiples are spread evenly, also if the offsets have a regular distance
		partition, _ := bits.Mul64(uint64(m.sourceOffset)*goldenRatio, uint64(n))
		target.Partition = int32(partition)
	}
	return target
}
