package storage

import (
	"errors"
	"iter"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// allLogs yields the same logs without their names, and the future logs, for the cleaner.
func (s *Store) allLogs() iter.Seq[*commitlog.Log] {
	return func(yield func(*commitlog.Log) bool) {
		for _, h := range s.futureLogs(s.snapshot(nil, nil), nil) {
			if !yield(h.log) {
				return
			}
		}
	}
}

// snapshot returns the logs in use that are in d, or in any online directory if d is nil. It
// reuses buf.
func (s *Store) snapshot(buf []*partitionLog, d *directory) []*partitionLog {
	buf = buf[:0]
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, partitions := range s.logs {
		for _, h := range partitions {
			if d == h.dir || d == nil && h.dir.online() {
				buf = append(buf, h)
			}
		}
	}
	return buf
}

// futureLogs appends the future logs that are in d, or in any online directory if d is nil.
func (s *Store) futureLogs(buf []*partitionLog, d *directory) []*partitionLog {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, m := range s.moves {
		if d == m.to.dir || d == nil && m.to.dir.online() {
			buf = append(buf, m.to)
		}
	}
	return buf
}

// addLog makes h the log of its partition. The caller holds mu.
func (s *Store) addLog(h *partitionLog) {
	partitions := s.logs[h.tp.Topic]
	if partitions == nil {
		partitions = map[int32]*partitionLog{}
		s.logs[h.tp.Topic] = partitions
	}
	partitions[h.tp.Partition] = h
	h.dir.changes.FilesDeleted() // purge has not seen what the log has reported so far
	s.logsVersion.Add(1)
}

// removeLog undoes addLog. The caller holds mu.
func (s *Store) removeLog(h *partitionLog) {
	partitions := s.logs[h.tp.Topic]
	if partitions[h.tp.Partition] != h {
		return
	}
	s.logsVersion.Add(1)
	delete(partitions, h.tp.Partition)
	if len(partitions) == 0 {
		delete(s.logs, h.tp.Topic)
	}
}

// isCurrent reports whether h is still the log of its partition.
func (s *Store) isCurrent(h *partitionLog) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.logs[h.tp.Topic][h.tp.Partition] == h
}

// setLoading starts or stops collecting the configuration changes for logs that are being
// opened.
func (s *Store) setLoading(loading bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changedWhileLoading = nil
	if loading {
		s.changedWhileLoading = map[string]*config.Topic{}
	}
}

// claim waits until no other goroutine creates or deletes tp, and keeps others from it until
// release is called. It returns the partition's log, or nil.
func (s *Store) claim(tp protocol.TopicPartition) (release func(), h *partitionLog, err error) {
	for {
		s.mu.Lock()
		if s.stopped {
			s.mu.Unlock()
			return nil, nil, errStopped
		}
		wait, taken := s.claims[tp]
		if !taken {
			break
		}
		s.mu.Unlock()
		<-wait
	}
	done := make(chan struct{})
	s.claims[tp] = done
	h = s.logs[tp.Topic][tp.Partition]
	s.mu.Unlock()
	return func() {
		s.mu.Lock()
		delete(s.claims, tp)
		s.mu.Unlock()
		close(done)
	}, h, nil
}

// errStopped is returned after Stop.
var errStopped = errors.New("the log directories have been closed")

func (s *Store) moveOf(tp protocol.TopicPartition) *Move {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.moves[tp]
}

// removeLogsOf removes all logs of d from the Store.
func (s *Store) removeLogsOf(d *directory) (gone []*partitionLog, served []protocol.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, partitions := range s.logs {
		for _, h := range partitions {
			if h.dir == d {
				gone = append(gone, h)
				served = append(served, h.tp)
			}
		}
	}
	for _, h := range gone {
		s.removeLog(h)
	}
	for tp, m := range s.moves {
		if m.to.dir == d {
			gone = append(gone, m.to)
			delete(s.moves, tp)
			m.endCopy()
		} else if m.from != nil && m.from.dir == d {
			s.moves[tp] = &Move{store: s, to: m.to} // the future log waits for the next start
		}
	}
	return gone, served
}

// removeAllLogs removes all logs from the Store and returns them.
func (s *Store) removeAllLogs() map[*directory][]*partitionLog {
	s.mu.Lock()
	defer s.mu.Unlock()
	logs := map[*directory][]*partitionLog{}
	for _, m := range s.moves {
		logs[m.to.dir] = append(logs[m.to.dir], m.to)
	}
	for _, partitions := range s.logs {
		for _, h := range partitions {
			logs[h.dir] = append(logs[h.dir], h)
		}
	}
	s.logs, s.moves = nil, nil
	return logs
}

// checkpoint updates a checkpoint file of the log's directory.
func (s *Store) checkpoint(log *commitlog.Log, kind checkpointKind) error {
	s.mu.RLock()
	tp := log.Partition()
	h := s.logs[tp.Topic][tp.Partition]
	s.mu.RUnlock()
	if h == nil || h.log != log {
		return nil // the log was deleted
	}
	return h.dir.checkpoints.update(kind)
}
