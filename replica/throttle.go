package replica

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/security/quota"
)

// Throttles limit replication while replicas are moved (KIP-73). A throttle applies to the replicas that
// the topic's configuration lists, and never to those that are in sync: a move must not slow down
// producers that wait for all replicas.
type Throttles struct {
	// Leader limits the bytes that this broker sends to followers that are not in sync. While the rate is
	// exceeded, it leaves throttled partitions out of its responses.
	Leader *quota.Replication
	// Follower limits the bytes that this broker fetches for partitions in which it lags. While the rate is
	// exceeded, it leaves throttled partitions out of its requests.
	Follower *quota.Replication
}

// unlimited returns a throttle without a limit.
func unlimited() *quota.Replication {
	return quota.NewReplication(quota.Window{Samples: 1, Size: time.Second})
}

// orUnlimited replaces missing throttles.
func (t Throttles) orUnlimited() Throttles {
	if t.Leader == nil {
		t.Leader = unlimited()
	}
	if t.Follower == nil {
		t.Follower = unlimited()
	}
	return t
}

// isThrottled reports whether a list of throttled replicas includes a partition's replica on a broker. The list is "*"
// for all, or has elements of the form partition:broker.
func isThrottled(replicas []string, partition, broker int32) bool {
	if len(replicas) == 1 && replicas[0] == "*" {
		return true
	}
	for _, replica := range replicas {
		p, b, ok := strings.Cut(replica, ":")
		if ok && parsesAs(p, partition) && parsesAs(b, broker) {
			return true
		}
	}
	return false
}

func parsesAs(text string, number int32) bool {
	n, err := strconv.ParseInt(text, 10, 32)
	return err == nil && int32(n) == number
}

// In the following methods, a followerTracker is the leader's side of a partition, and a replicator is the follower's side.

// throttled reports whether the leader's throttle applies to the partition. That is so if the topic's
// leader.replication.throttled.replicas names this broker, the leader. It does not matter which follower fetches.
func (t *followerTracker) throttled(r *role) bool {
	return r.log != nil && isThrottled(r.log.Config().LeaderThrottledReplicas, t.roleState.tp.Partition, t.shared.broker)
}

// holdsBack reports whether the leader's throttle keeps records from a follower now.
func (t *followerTracker) holdsBack(r *role, follower int32) bool {
	throttle := t.shared.throttles.Leader
	if !throttle.Limited() || slices.Contains(r.isr, follower) {
		return false
	}
	return t.throttled(r) && throttle.Exceeded(time.Now())
}

// throttled reports whether the follower's throttle applies to the partition. That is so if the topic's
// follower.replication.throttled.replicas names this broker.
func (rep *replicator) throttled(r *role) bool {
	return isThrottled(r.log.Config().FollowerThrottledReplicas, rep.roleState.tp.Partition, rep.shared.broker)
}

// throttleRetryDelay is how long a fetcher leaves out a throttled partition before it looks again.
const throttleRetryDelay = 50 * time.Millisecond

// throttle applies the follower's throttle. While its rate is exceeded, the throttled partitions that lag behind their
// leader leave the fetch session for throttleRetryDelay.
func (f *fetcher) throttle(now time.Time) {
	if !f.pool.throttles.Follower.Exceeded(now) {
		return
	}
	for fp := range f.lagging {
		if _, alreadyLeftOut := f.delays.dueAt[fp]; !alreadyLeftOut && fp.partition.replicator.throttled(fp.role) {
			f.leaveOut(fp)
			f.delays.add(fp, now.Add(throttleRetryDelay))
		}
	}
}

// updateLagging is called after each response for a partition. It updates f.lagging, the set of partitions that lack committed records.
// The follower's throttle stops only those partitions.
func (f *fetcher) updateLagging(fp *fetchedPartition) {
	if fp.partition.replicator.lag.Load() > 0 {
		f.lagging[fp] = struct{}{}
	} else {
		delete(f.lagging, fp)
	}
}
