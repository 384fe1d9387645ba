package review

import (
	"context"
	"errors"
	"math"

	"github.com/gracchus-mq/gracchus/internal/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/state"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// traces are what a broker's logs say about relay topics and queues. Their settings are only in ZooKeeper.
type traces struct {
	relays map[string]bool     // by topic
	queues map[string][]string // the share groups that read a topic, by its id
}

// findTraces reads the traces in this broker's logs. It skips what it cannot read, so that the broker starts.
func (c checker) findTraces(ctx context.Context, topics map[string]*comparison) (traces, error) {
	found := traces{relays: map[string]bool{}, queues: map[string][]string{}}
	for tp, log := range c.store.Logs() {
		var err error
		switch t := topics[tp.Topic]; {
		case tp.Topic == protocol.ShareGroupStateTopic:
			err = found.addQueues(ctx, log)
		case t != nil && t.assignment != nil && !t.hasOtherID(t.logs[tp.Partition]) && !found.relays[tp.Topic]:
			found.relays[tp.Topic], err = isRelayLog(ctx, log)
		}
		if ctx.Err() != nil {
			return found, ctx.Err()
		}
		if err != nil {
			c.logger.Warn("cannot search a log for relay topics and queues that are newer than the backup", "partition", tp.String(), "err", err)
		}
	}
	return found, nil
}

// relaySearchBytes limits the search in an ordinary log that looks like a relay's.
const relaySearchBytes = 4 << 20

// isRelayLog reports whether a log belongs to a relay topic. Each leader marks its log. On other replicas the
// relay's state shows it: only that is in control batches without a producer id.
func isRelayLog(ctx context.Context, log *commitlog.Log) (is bool, err error) {
	if is, err = log.HasMark(relayconfig.LogMark); is || err != nil {
		return is, err
	}
	read := 0
	err = eachBatch(ctx, log, func(b record.Batch) bool {
		if b.Magic() != 2 {
			return false
		}
		read += len(b)
		is = b.IsControl() && !b.HasProducerID()
		return !is && read < relaySearchBytes && (b.IsControl() || b.TimestampType() == record.LogAppendTime)
	})
	return is, err
}

// addQueues adds the share-partitions that have a state in a log of the share coordinator.
func (t traces) addQueues(ctx context.Context, log *commitlog.Log) error {
	keys := map[state.Key]bool{}
	var unreadable error
	err := eachBatch(ctx, log, func(b record.Batch) bool {
		if b.Magic() != 2 || b.IsControl() {
			return true
		}
		for r, err := range b.Records(record.MaxDecompressed(log.Config().MaxMessageBytes)) {
			var key state.Key
			if err == nil {
				key, err = state.KeyOfRecord(r.Key)
			}
			switch {
			case err != nil:
				unreadable = err
			case r.Value == nil:
				delete(keys, key)
			default:
				keys[key] = true
			}
		}
		return true
	})
	for key := range keys {
		id := key.TopicID.String()
		t.queues[id] = append(t.queues[id], key.Group)
	}
	return errors.Join(err, unreadable)
}

// eachBatch calls use with the batches of a log, from its start, while use returns true.
func eachBatch(ctx context.Context, log *commitlog.Log, use func(record.Batch) bool) error {
	var buf []byte
	// Most searches end at the first batch, so the reads begin small.
	for from, size := log.StartOffset(), int32(4<<10); from < log.EndOffset() && ctx.Err() == nil; size = min(4*size, 1<<20) {
		r, err := log.Reader.Read(from, size, math.MaxInt64, true)
		if err != nil {
			return err
		}
		buf, err = r.AppendTo(buf[:0])
		r.Release()
		if err != nil {
			return err
		}
		b, rest, err := record.NextEntry(buf)
		if err != nil {
			return err
		}
		for ; err == nil; b, rest, err = record.NextEntry(rest) { // the next read begins with a batch that is cut off
			if from = max(from+1, record.EntryEnd(b)); !use(b) {
				return nil
			}
		}
	}
	return nil
}
