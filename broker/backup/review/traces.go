package review

import (
	"context"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/state"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// traces are the signs of relay topics and queues in a broker's logs. The settings of both are only in ZooKeeper, so they may be
// missing after a restore from an old backup. But both write their state to logs, and these traces show which settings should
// exist.
//
// Each broker searches only its own logs, as it starts. That is early enough: a queue's trace is on the broker of its share
// coordinator, and the queue delivers nothing until that broker has started.
type traces struct {
	relays map[string]bool // by topic
	// queuesByID has the share groups that read each topic id, from the log of the share coordinator.
	queuesByID map[string][]string
	// queuesByName has the same by topic name, from the log of the group coordinator. The names are needed too, because a topic
	// without records can get another id when ZooKeeper's state is rebuilt.
	queuesByName map[string][]string
}

// findTraces reads the traces in this broker's logs. comparisons has what ZooKeeper and the logs say about each topic. findTraces
// skips what it cannot read, so that the broker can start.
func (c checker) findTraces(ctx context.Context, comparisons map[string]*comparison) (traces, error) {
	found := traces{relays: map[string]bool{}, queuesByID: map[string][]string{}, queuesByName: map[string][]string{}}
	for tp, log := range c.Store.Logs() {
		var err error
		comp := comparisons[tp.Topic]
		isInZooKeeper := comp != nil && comp.assignment != nil
		// A log with another topic id is from a different topic with the same name.
		belongsToKnownTopic := isInZooKeeper && !comp.hasOtherID(comp.logs[tp.Partition])
		switch {
		case tp.Topic == protocol.ShareGroupStateTopic:
			err = found.addStates(ctx, log)
		case tp.Topic == protocol.ConsumerOffsetsTopic:
			err = found.addGroups(ctx, log, c.ShareTopics)
		case belongsToKnownTopic && !found.relays[tp.Topic]:
			found.relays[tp.Topic], err = isRelayLog(ctx, log)
		}
		if ctx.Err() != nil {
			return found, ctx.Err()
		}
		if err != nil {
			c.Logger.Warn("cannot search a log for relay topics and queues that are newer than the backup",
				"partition", tp.String(), "err", err)
		}
	}
	return found, nil
}

// isRelayLog reports whether a log belongs to a relay topic. The leader of a relay partition marks its log. Other replicas may lack
// the mark, so their batches are searched.
func isRelayLog(ctx context.Context, log *commitlog.Log) (bool, error) {
	hasMark, err := log.HasMark(relayconfig.LogMark)
	if err != nil || hasMark {
		return hasMark, err
	}
	return hasRelayState(ctx, log)
}

// hasRelayState searches the beginning of a log for a control batch without a producer id. Only a relay writes those, to store
// its state.
//
// A relay topic has only control batches and batches with LogAppendTime, so any other batch ends the search. An ordinary topic can
// use LogAppendTime too, so the search also ends after relaySearchBytes.
func hasRelayState(ctx context.Context, log *commitlog.Log) (found bool, err error) {
	bytesRead := 0
	err = eachBatch(ctx, log, func(b record.Batch) (goOn bool) {
		if b.Magic() != 2 { // an old message format, which a relay topic does not have
			return false
		}
		bytesRead += len(b)
		found = b.IsControl() && !b.HasProducerID()
		if found {
			return false
		}
		mayBeRelay := b.IsControl() || b.TimestampType() == record.LogAppendTime
		return mayBeRelay && bytesRead < relaySearchBytes
	})
	return found, err
}

const relaySearchBytes = 4 << 20

// addStates adds the share-partitions that have a state in a log of the share coordinator.
func (t traces) addStates(ctx context.Context, log *commitlog.Log) error {
	keys := map[state.Key]bool{}
	err := eachRecord(ctx, log, func(r record.Record) {
		key, err := state.KeyOfRecord(r.Key)
		switch {
		case err != nil: // an unreadable key is skipped here, and the share coordinator reports it
		case r.Value == nil:
			delete(keys, key)
		default:
			keys[key] = true
		}
	})
	for key := range keys {
		id := key.TopicID.String()
		t.queuesByID[id] = append(t.queuesByID[id], key.Group)
	}
	return err
}

// addGroups adds the share groups in a log of the group coordinator.
func (t traces) addGroups(ctx context.Context, log *commitlog.Log, shareTopics ShareTopics) error {
	groups := map[string][]string{}
	err := eachRecord(ctx, log, func(r record.Record) {
		if group, topics, ok := shareTopics(r.Key, r.Value); ok {
			groups[group] = topics // the group's last record wins
		}
	})
	for group, topics := range groups {
		for _, topic := range topics {
			t.queuesByName[topic] = append(t.queuesByName[topic], group)
		}
	}
	return err
}
