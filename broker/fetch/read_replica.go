package fetch

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/replica"
)

// readAndWatch reads one partition of a fetch. It also starts to watch the partition, so that the fetch learns of later changes.
// A partition needs no watch if it needs another fetch anyway, for example because it has unread records.
func (c *collector) readAndWatch(index uint32) (replica.ReadResult, error) {
	e := &c.set.entries[index]
	res, err := c.readWithRetry(index)
	if err != nil {
		return res, err
	}
	// A follower usually waits only for appends. If consumers read from it, a new high watermark must wake its fetch too.
	if e.awaitsHighWatermark != res.AwaitsHighWatermark {
		e.awaitsHighWatermark = res.AwaitsHighWatermark
		c.set.unwatch(index) // what wakes the fetch is fixed when a watch begins, so it must begin anew
	}
	if c.defersWatching { // to save work, the watches begin only if the fetch has to wait (startWatching)
		return res, nil
	}
	if needsAnotherFetch(e, &res) {
		return res, nil
	}
	if watchIsNew := c.set.watch(index); watchIsNew {
		// The partition may have changed between the read and the watch, so read it again.
		res.Range.Release()
		if res, err = c.readReplica(e); err != nil {
			c.set.forgetReplica(index)
			return noResult, err
		}
	}
	return res, nil
}

// readWithRetry reads one partition. A replica from an earlier lookup may have been replaced since. If its read fails,
// readWithRetry looks it up anew, and reads once more.
func (c *collector) readWithRetry(index uint32) (replica.ReadResult, error) {
	e := &c.set.entries[index]
	fromEarlierLookup := e.partition != nil
	res, err := c.readReplica(e)
	if err != nil && fromEarlierLookup {
		c.set.forgetReplica(index)
		res, err = c.readReplica(e)
	}
	if err == nil {
		return res, nil
	}
	if e.partition != nil {
		c.set.forgetReplica(index)
	}
	if errors.Is(err, kerr.OffsetMovedToTieredStorage) {
		return res, err // with this error, a follower needs the log start offset in res
	}
	return noResult, err
}

// forgetReplica makes the next read of a partition look its replica up again.
func (s *partitionSet) forgetReplica(index uint32) {
	s.unwatch(index)
	s.entries[index].partition = nil
}

// readReplica reads a partition's local replica once, within the rest of the request's byte limit. It looks the replica up first
// if that is necessary.
func (c *collector) readReplica(e *entry) (replica.ReadResult, error) {
	if e.topic.denied {
		return noResult, kerr.TopicAuthorizationFailed
	}
	if e.partition == nil {
		if err := c.findReplica(e); err != nil {
			return noResult, err
		}
	}
	bytesLeft := min(c.maxBytes-c.bytes, int64(e.data.MaxBytes), math.MaxInt32)
	reader := &c.req.Reader
	res, err := e.partition.Read(replica.ReadRequest{
		Offset:             e.data.Offset,
		MaxBytes:           int32(max(bytesLeft, 0)),
		MinOne:             c.bytes == 0 && !c.req.HardLimits,
		ReadCommitted:      reader.ReadCommitted,
		HidesLastGap:       reader.HidesLastGap,
		WithoutGaps:        reader.WithoutGaps,
		CurrentLeaderEpoch: e.data.CurrentLeaderEpoch,
		LastFetchedEpoch:   e.data.LastFetchedEpoch,
		ReplicaID:          reader.ReplicaID,
		Follower:           replica.FollowerState{BrokerEpoch: reader.BrokerEpoch, LogStart: e.data.LogStart, New: e.isNewlyRequested},
		FollowerAllowed:    reader.FollowerAllowed,
		Rack:               reader.Rack,
		Listener:           reader.Listener,
		Wakeups:            c.req.Wakeups,
	})
	if err == nil {
		// Only the first successful read after a request reports a follower's position to the leader (Follower.New above).
		e.isNewlyRequested = false
	} else if reader.ReplicaID == replica.Consumer && errors.Is(err, kerr.OffsetOutOfRange) {
		e.partition.NoteMiss(e.data.Offset, reader.ClientID)
	}
	return res, err
}

func (c *collector) findReplica(e *entry) error {
	name, p, err := c.lookup(e.key(), c.set.byID)
	if name != "" && name != e.topic.name { // a fetch by topic id learns the name only here, and the ACLs need the name
		e.topic.name = name
		e.topic.denied = !c.set.mayRead(name)
		if e.topic.denied {
			return kerr.TopicAuthorizationFailed
		}
	}
	if err != nil {
		return err
	}
	e.partition = p
	return nil
}

// noResult is the result of a partition that has an error.
var noResult = replica.ReadResult{
	HighWatermark:    -1,
	LastStableOffset: -1,
	LogStart:         -1,
	LogEnd:           -1,
	End:              -1,
	Diverging:        replica.Divergence{Epoch: -1, EndOffset: -1},
	Preferred:        replica.NoReplica,
}
