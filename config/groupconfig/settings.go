// Package groupconfig has the settings of consumer groups, share groups and streams groups: those of the broker, and
// those of one group, which DescribeConfigs and IncrementalAlterConfigs know as the resource GROUP.
//
// The package does no I/O. All its values are immutable. Package share defines the words of queues, and package group those of
// the other groups.
package groupconfig

import "time"

// Settings are the effective settings of one group. They are within the minimum and maximum values that the broker allows.
type Settings struct {
	Consumer Membership // for a consumer group
	Share    Membership // for a share group
	Queue    Queue      // for the records of a share group
	Streams  Streams    // for a streams group
}

// Membership has the times that apply to the members of a group.
type Membership struct {
	SessionTimeout     time.Duration
	HeartbeatInterval  time.Duration // shorter than SessionTimeout
	AssignmentInterval time.Duration // the minimum time between two runs of the assignor
}

// Streams has the settings of a streams group.
type Streams struct {
	Membership
	InitialRebalanceDelay time.Duration // an empty group waits this long for more members
	StandbyReplicas       int32         // of each stateful task
}

// Queue says how a share group delivers records.
type Queue struct {
	LockDuration   time.Duration
	DeliveryLimit  int16
	MaxRecordLocks int32 // for each partition
	OffsetReset    OffsetReset
	ReadCommitted  bool
	Renew          bool            // members may renew their locks
	Backoff        []time.Duration // the waits after the first, second and further failed deliveries; may be empty

	DeadLetterTopic string // "" means none
	CopyRecord      bool   // a dead letter has the key, value and headers of its record

	Prefetch      int32         // how many unacknowledged records a member may hold, or 0 for no limit, or PrefetchAuto
	OrderByKey    bool          // a record waits until the earlier ones with its key are done
	SessionLock   bool          // a lock does not expire while its member lives
	TopicPriority []string      // a member gets the records of these topics first, in this order
	MessageTTL    time.Duration // older records are not delivered; 0 is no limit
	Paused        bool          // no records are delivered
}

// PrefetchAuto lets the broker choose the prefetch of each member: the faster a member acknowledges, the more records it gets.
const PrefetchAuto = -1

// IsJobQueue reports whether the group uses one of the extensions that hand out records like the jobs of a work queue.
// Otherwise its members get their partitions and records as in Kafka.
func (q *Queue) IsJobQueue() bool {
	return q.Prefetch != 0 || q.OrderByKey || q.SessionLock || len(q.TopicPriority) > 0
}

// OffsetReset says where a share group starts in a partition. The zero value means at the end.
type OffsetReset struct {
	Earliest   bool
	ByDuration bool // at the first record that is at most Duration old
	Duration   time.Duration
}

// Wait returns how long a record waits after the delivery with this count has failed. The first
// delivery has the count 1. The last value of Backoff also applies to all later deliveries.
func (q *Queue) Wait(deliveryCount int16) time.Duration {
	if len(q.Backoff) == 0 || deliveryCount < 1 {
		return 0
	}
	return q.Backoff[min(int(deliveryCount), len(q.Backoff))-1]
}

// Lookup returns the current settings of a group, never nil. It is cheap, and safe for concurrent use.
type Lookup = func(group string) *Settings

// Default returns the settings that apply if nothing is configured, neither for the broker nor for the group.
func Default() *Settings { return &DefaultBroker().Defaults }

// Fixed returns a Lookup that gives all groups the same settings.
func Fixed(s *Settings) Lookup { return func(string) *Settings { return s } }
