package storage

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// logTable holds the broker's open logs: the log in use of each partition, and the future logs.
//
// It is safe for concurrent use. In the lock order, mu comes after the locks of a log, of the checkpoints and of the Placement.
type logTable struct {
	stopped atomic.Bool // Stop has begun, so claim fails

	mu        sync.RWMutex
	logs      map[string]map[int32]*partitionLog        // the logs in use, by topic and partition
	moves     map[protocol.TopicPartition]*Move         // partitions with a future log
	claims    map[protocol.TopicPartition]chan struct{} // partitions that are being created, deleted or moved
	compacted map[*partitionLog]struct{}                // the logs in use with cleanup.policy=compact
	// changedWhileLoading has the configurations that setConfig has received during Load, by topic; otherwise it is nil.
	// addLoaded applies them to the logs that were not in the table yet.
	changedWhileLoading map[string]*config.Topic
}

func newLogTable() *logTable {
	return &logTable{
		logs:      map[string]map[int32]*partitionLog{},
		moves:     map[protocol.TopicPartition]*Move{},
		claims:    map[protocol.TopicPartition]chan struct{}{},
		compacted: map[*partitionLog]struct{}{},
	}
}

// get returns the log that a partition uses, or nil.
func (t *logTable) get(tp protocol.TopicPartition) *partitionLog {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.logs[tp.Topic][tp.Partition]
}

// getInDir is like get, but returns nil unless the log is in the directory d.
func (t *logTable) getInDir(d *directory, tp protocol.TopicPartition) *partitionLog {
	pl := t.get(tp)
	if pl == nil || pl.dir != d {
		return nil
	}
	return pl
}

func (t *logTable) partitionsOf(topic string) (partitions []protocol.TopicPartition) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, pl := range t.logs[topic] {
		partitions = append(partitions, pl.tp)
	}
	return partitions
}

func (t *logTable) isCurrent(pl *partitionLog) bool { return t.get(pl.tp) == pl }

func (t *logTable) logsIn(d *directory) []*partitionLog {
	return t.logsWhere(func(other *directory) bool { return other == d })
}

func (t *logTable) onlineLogs() []*partitionLog { return t.logsWhere((*directory).online) }

func (t *logTable) logsWhere(match func(*directory) bool) (logs []*partitionLog) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, partitions := range t.logs {
		for _, pl := range partitions {
			if match(pl.dir) {
				logs = append(logs, pl)
			}
		}
	}
	return logs
}

// add makes pl the log of its partition.
func (t *logTable) add(pl *partitionLog) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addLocked(pl)
}

func (t *logTable) addLocked(pl *partitionLog) {
	partitions := t.logs[pl.tp.Topic]
	if partitions == nil {
		partitions = map[int32]*partitionLog{}
		t.logs[pl.tp.Topic] = partitions
	}
	partitions[pl.tp.Partition] = pl
	pl.inUse.Store(true)
	// Opening the log can have deleted segments, whose files still exist. FilesDeleted asks the directory's periodic work to remove
	// such files. An earlier call was ignored, because the log was not in the table yet, so repeat it now.
	pl.dir.changes.FilesDeleted(pl.tp)
	t.noteChange(pl)
}

// noteChange is called when a log has got another configuration, or has come into or gone out of use. It updates the set of
// compacted logs, and makes the directory's periodic work look at the log. The caller holds mu.
func (t *logTable) noteChange(pl *partitionLog) {
	if pl.inUse.Load() && pl.log.Config().Compact {
		t.compacted[pl] = struct{}{}
	} else {
		delete(t.compacted, pl)
	}
	pl.dir.changes.LogChanged(pl.tp)
}

// compactedLogs yields the logs that may need compaction, including future logs.
func (t *logTable) compactedLogs() iter.Seq[*commitlog.Log] {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.withFutures(slices.Collect(maps.Keys(t.compacted)))
}

func (t *logTable) remove(pl *partitionLog) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeLocked(pl)
}

func (t *logTable) removeLocked(pl *partitionLog) {
	partitions := t.logs[pl.tp.Topic]
	if partitions[pl.tp.Partition] != pl {
		return
	}
	pl.inUse.Store(false)
	t.noteChange(pl)
	delete(partitions, pl.tp.Partition)
	if len(partitions) == 0 {
		delete(t.logs, pl.tp.Topic)
	}
}

// removeLogsOf removes all logs of the failed directory d from the table, including future logs, and returns them. The second
// result has the partitions of those that were in use.
func (t *logTable) removeLogsOf(d *directory) (gone []*partitionLog, served []protocol.TopicPartition) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, partitions := range t.logs {
		for _, pl := range partitions {
			if pl.dir == d {
				gone = append(gone, pl)
				served = append(served, pl.tp)
				t.removeLocked(pl)
			}
		}
	}
	futures := t.endMovesOf(d)
	return append(gone, futures...), served
}

func (t *logTable) removeAllLogs() map[*directory][]*partitionLog {
	t.mu.Lock()
	defer t.mu.Unlock()
	logs := map[*directory][]*partitionLog{}
	for _, m := range t.moves {
		logs[m.to.dir] = append(logs[m.to.dir], m.to)
	}
	for _, partitions := range t.logs {
		for _, pl := range partitions {
			logs[pl.dir] = append(logs[pl.dir], pl)
		}
	}
	t.logs = nil
	t.moves = nil
	clear(t.compacted)
	return logs
}

// setConfig gives all logs of a topic a new configuration, and returns them.
func (t *logTable) setConfig(topic string, cfg *config.Topic) []*partitionLog {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changedWhileLoading != nil {
		t.changedWhileLoading[topic] = cfg
	}
	logs := slices.AppendSeq(make([]*partitionLog, 0, len(t.logs[topic])), maps.Values(t.logs[topic]))
	for tp, m := range t.moves {
		if tp.Topic == topic {
			logs = append(logs, m.to)
		}
	}
	for _, pl := range logs {
		pl.log.SetConfig(cfg)
		t.noteChange(pl)
	}
	return logs
}

// beginLoading makes setConfig remember its changes until endLoading. addLoaded applies them to the logs that are opened meanwhile.
func (t *logTable) beginLoading() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changedWhileLoading = map[string]*config.Topic{}
}

func (t *logTable) endLoading() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changedWhileLoading = nil
}

// addLoaded adds a log that Load has opened. A future log belongs to an interrupted move. Its Move has only the target for now,
// and the source log is looked up when the move is continued, after the load.
func (t *logTable) addLoaded(pl *partitionLog, future bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if newer, changed := t.changedWhileLoading[pl.tp.Topic]; changed {
		pl.log.SetConfig(newer)
	}
	if future {
		t.moves[pl.tp] = &Move{table: t, to: pl}
	} else {
		t.addLocked(pl)
	}
}
