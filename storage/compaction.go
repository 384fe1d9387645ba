package storage

import (
	"github.com/gracchus-mq/gracchus/storage/cleaner"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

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

// Compaction returns the status of log compaction.
func (s *Store) Compaction() cleaner.Status { return s.cleaner.Status() }
