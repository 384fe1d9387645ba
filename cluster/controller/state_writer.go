package controller

import (
	"errors"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// stateWriter writes the leaders and ISRs on which the controller has decided. Only the controller's event loop uses it.
type stateWriter struct {
	*shared
	isrLog isrLog
}

// nextStateFunc computes a partition's new state from the known one. It returns false if there is nothing to write.
type nextStateFunc func(*partition) (zkmeta.PartitionState, bool)

// writtenFunc is called after a partition's new state was written. It adds the updates that the brokers must get.
type writtenFunc func(*brokerUpdates, *partition)

// writeChunk is the number of partition states that are written before brokers receive
// them. It is large enough to fill the pipeline to ZooKeeper. It is small enough that
// brokers create logs while the next chunk is written.
const writeChunk = 1000

// update writes new partition states. If somebody else has changed a state in ZooKeeper, update adopts that state and calls next again.
func (w *stateWriter) update(partitions []*partition, next nextStateFunc, done writtenFunc) error {
	if err := w.readMinInSync(partitions); err != nil { // the rules in next depend on min.insync.replicas
		return err
	}
	for chunk := range slices.Chunk(partitions, writeChunk) {
		toWrite := chunk
		for len(toWrite) > 0 {
			conflicts, err := w.writeOnce(toWrite, next, done)
			if err != nil {
				return err
			}
			toWrite = conflicts
		}
	}
	return nil
}

// writeOnce makes one attempt of update. It returns the partitions whose writes had a version conflict.
func (w *stateWriter) writeOnce(partitions []*partition, next nextStateFunc, done writtenFunc) (conflicts []*partition, err error) {
	changing, entries := w.newStates(partitions, next)
	results, err := w.fenced.UpdatePartitionStates(w.ctx, entries)
	if err != nil {
		return nil, err
	}
	var b brokerUpdates
	for i, r := range results {
		p := changing[i]
		switch {
		case r.Err == nil:
			w.isrLog.record(w.st, p, r.State)
			w.st.setState(p, r.State, r.ZkVersion)
			done(&b, p)
		case errors.Is(r.Err, session.ErrBadVersion): // r has the state that is in ZooKeeper; adopt it, and decide again
			w.st.setState(p, r.State, r.ZkVersion)
			conflicts = append(conflicts, p)
		default:
			w.logger.Warn("could not write a partition's state", "partition", p.TopicPartition, "err", r.Err)
		}
	}
	b.enqueue(w.st)
	w.isrLog.flush(w.logger)
	return conflicts, nil
}

func (w *stateWriter) newStates(partitions []*partition, next nextStateFunc) (changing []*partition, entries []zkmeta.PartitionEntry) {
	for _, p := range partitions {
		if p.state.ControllerEpoch > w.claim.Epoch {
			w.logger.Error("a partition's state was written in a later controller epoch; this controller does not change it",
				"partition", p.TopicPartition, "its controller epoch", p.state.ControllerEpoch, "epoch", w.claim.Epoch)
			continue
		}
		s, ok := next(p)
		if !ok {
			continue
		}
		s.ControllerEpoch = w.claim.Epoch
		entries = append(entries, zkmeta.PartitionEntry{TopicPartition: p.TopicPartition, State: s, ZkVersion: p.zkVersion})
		changing = append(changing, p)
	}
	return changing, entries
}
