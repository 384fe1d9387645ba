package dynconfig

import (
	"slices"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// This file has checks for changes to the settings of queues. A queue gives up a record that has failed too often, or whose time
// to live (TTL) has expired. It can write such records to a dead letter topic. A client that may read that topic could thus get
// at the queue's records by changing settings, for example by lowering the delivery limit. These functions recognize such
// changes. A client may make them only if it has the right to read the queue's records.

// changesDeadLetterContent reports whether the new settings write dead letters, and either use another topic or may give up
// other records than the old settings.
func changesDeadLetterContent(old, now *groupconfig.Queue) bool {
	if !now.CopyRecord || now.DeadLetterTopic == "" {
		return false
	}
	if !old.CopyRecord || old.DeadLetterTopic != now.DeadLetterTopic {
		return true
	}
	mayExpireMore := now.MessageTTL > 0 && mayDelayRecords(old, now)
	return changesFailures(old, now) || mayExpireMore
}

// changesFailures reports whether the new settings may give up other records than the old ones. A delivery also fails when the
// consumer's lock on the record expires, so the settings of locks count. Prefetch counts too, because a lock can expire while its
// prefetched record waits in a client.
func changesFailures(old, now *groupconfig.Queue) bool {
	return old.DeliveryLimit != now.DeliveryLimit ||
		old.LockDuration != now.LockDuration ||
		old.Renew != now.Renew ||
		old.ReadCommitted != now.ReadCommitted ||
		old.MessageTTL != now.MessageTTL ||
		old.SessionLock != now.SessionLock ||
		old.Prefetch != now.Prefetch
}

// mayDelayRecords reports whether the new settings can make records wait longer, so that their time to live may expire.
func mayDelayRecords(old, now *groupconfig.Queue) bool {
	pauses := now.Paused && !old.Paused
	startsOrdering := now.OrderByKey && !old.OrderByKey
	fewerLocks := now.MaxRecordLocks < old.MaxRecordLocks
	otherPriority := !slices.Equal(old.TopicPriority, now.TopicPriority)
	otherBackoff := !slices.Equal(old.Backoff, now.Backoff)
	return pauses || startsOrdering || fewerLocks || otherPriority || otherBackoff
}
