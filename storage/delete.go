package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Delete deletes partitions. When it returns, the deletion is durable, and the partitions can be created again. Their directories
// are only renamed at first, and are removed after file.delete.delay.ms, so that running fetches can end.
//
// Deleting a partition that does not exist is no error, unless a log directory is offline: the partition might be there. The error
// is then kerr.KafkaStorageError, as for every disk failure. An error does not keep the other partitions from being deleted.
func (s *Store) Delete(partitions ...protocol.TopicPartition) error {
	var errs []error
	var deleted []protocol.TopicPartition
	touched := map[*directory]bool{}
	for _, tp := range partitions {
		d, err := s.delete(tp)
		if err != nil {
			errs = append(errs, fmt.Errorf("delete partition %v: %w", tp, err))
		}
		if d != nil {
			touched[d] = true
			deleted = append(deleted, tp)
		}
	}
	for _, d := range s.Directories {
		if !touched[d] {
			continue
		}
		if err := d.fs.SyncDir(d.path); err != nil {
			errs = append(errs, fmt.Errorf("delete partitions: %w", storageError(err)))
		}
		async.Signal(d.checkpointRequest)
	}
	for _, tp := range deleted {
		// s.Doubts keeps the doubts in memory, and saves them in a file in each online log directory. Until the sync above, a power
		// failure could bring the deleted log back, so its doubt is cleared only now.
		//
		// If the sync has failed with a disk error, that directory is offline now. Its file is no longer rewritten, and keeps the
		// doubt.
		s.Doubts.Clear(tp)
	}
	return errors.Join(errs...)
}

var errMayBeOffline = fmt.Errorf("its log may be in an offline log directory: %w", kerr.KafkaStorageError)

// mayHaveOldLog reports whether a move between log directories may have left the partition's old log behind. A move notes the
// partition in movedAway only if a disk error has kept it from deleting that log.
func (ds Directories) mayHaveOldLog(tp protocol.TopicPartition) bool {
	return slices.ContainsFunc(ds, func(d *directory) bool {
		_, left := d.movedAway.Load(tp)
		return left
	})
}

// delete deletes one partition, and returns the log directory that the caller must sync, or nil if nothing was renamed.
// It can return both a directory and an error.
func (s *Store) delete(tp protocol.TopicPartition) (*directory, error) {
	// Until release, no other goroutine creates, deletes or moves the partition. pl is its open log, or nil.
	release, pl, err := s.table.claim(tp)
	if err != nil {
		return nil, err
	}
	defer release()
	s.Placement.forgetPreference(tp)
	if m := s.table.moveOf(tp); m != nil {
		// The partition is moving to another log directory. End the move, and delete the future log.
		if err := m.dropFuture(); err != nil {
			return nil, err
		}
	}
	if pl == nil {
		if s.Directories.anyOffline() {
			return nil, errMayBeOffline
		}
		return nil, nil // the partition does not exist
	}
	d := pl.dir
	if err := d.err(); err != nil {
		return nil, err
	}
	s.table.remove(pl)
	pl.log.Abandon()
	d.forget(pl)
	if err := d.renameForDeletion(filepath.Base(pl.log.Dir()), tp); err != nil {
		return nil, storageError(err)
	}
	s.logger.Debug("partition deleted", "partition", tp.String(), "dir", d.path)
	if s.Directories.mayHaveOldLog(tp) {
		return d, errMayBeOffline
	}
	return d, nil
}

func (d *directory) forget(pl *partitionLog) {
	d.partitionCount.Add(-1)
	d.checkpoints.remove(pl)
}

// renameForDeletion gives a partition's directory a name that marks it as deleted. If the disk
// has no room for the longer name, the directory is removed at once. Any error other than a full
// disk takes the log directory d offline.
func (d *directory) renameForDeletion(name string, tp protocol.TopicPartition) error {
	path := d.join(deletedDirName(tp))
	err := d.fs.Rename(d.join(name), path)
	if err == nil {
		d.removals.add(path, time.Now(), nil) // the files are removed later; nil because the log is closed already
	} else if vfs.IsNoSpace(err) {
		err = d.removePartition(d.join(name))
	}
	d.failUnlessFull(err)
	return err
}
