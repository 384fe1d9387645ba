package storage

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Create returns the log of a partition, and creates it if there is none. A new log goes to the
// log directory with the fewest partitions. isNew means that the partition is newly created, and has not
// existed on any broker. Otherwise no log is created while a directory is offline, because the log may be
// there.
//
// id is the topic's id, or zero if the controller sent none. Errors: kerr.InconsistentTopicID
// if the existing log belongs to an earlier topic of the same name, kerr.InvalidTopicException
// if the name is too long for a directory or leads to that of another topic, kerr.KafkaStorageError.
func (s *Store) Create(tp protocol.TopicPartition, id protocol.TopicID, cfg *config.Topic, isNew bool) (*commitlog.Log, error) {
	return s.findOrCreate(tp, id, cfg, origin{isNewOnBroker: isNew, partitionExisted: !isNew})
}

// CreateAdded is Create for a replica that a reassignment adds: it is new here, but its partition is not.
func (s *Store) CreateAdded(tp protocol.TopicPartition, id protocol.TopicID, cfg *config.Topic) (*commitlog.Log, error) {
	return s.findOrCreate(tp, id, cfg, origin{isNewOnBroker: true, partitionExisted: true})
}

// origin describes the past of a partition whose log is about to be created.
type origin struct {
	// A new partition has only the first flag, and an added replica has both. Any other log has only the second flag.
	isNewOnBroker    bool
	partitionExisted bool // it has existed before, here or on other brokers, so it may have records
}

func (s *Store) findOrCreate(tp protocol.TopicPartition, id protocol.TopicID, cfg *config.Topic, past origin) (*commitlog.Log, error) {
	if name := tp.String(); len(name) > maxDirName {
		return nil, fmt.Errorf("create partition %s: a directory's name has at most %d bytes: %w",
			name, maxDirName, kerr.InvalidTopicException)
	}
	// claim keeps other goroutines from creating, deleting or moving the partition until release. pl is its existing log, or nil.
	release, pl, err := s.table.claim(tp)
	if err != nil {
		return nil, fmt.Errorf("create partition %v: %w", tp, err)
	}
	defer release()
	if pl == nil {
		if pl, err = s.create(tp, id, cfg, past); err != nil {
			return nil, fmt.Errorf("create partition %v: %w", tp, err)
		}
	}
	if !pl.dir.online() {
		return nil, fmt.Errorf("create partition %v: %w", tp, pl.dir.err())
	}
	if err := pl.log.Metadata.SetTopicID(id); err != nil {
		return nil, fmt.Errorf("partition %v: %w", tp, err)
	}
	return pl.log, nil
}

// create creates a log. If the best directory fails or is full, it tries the next one. The
// caller has claimed tp.
func (s *Store) create(tp protocol.TopicPartition, id protocol.TopicID, cfg *config.Topic, past origin) (*partitionLog, error) {
	if !past.isNewOnBroker && s.Directories.anyOffline() {
		return nil, errMayBeOffline
	}
	if past.isNewOnBroker {
		// Anything that is known about a lost log, including a doubt, belongs to an earlier topic of this name.
		s.Placement.forgetLostLog(tp)
		s.Doubts.Clear(tp)
	}
	// If the partition's earlier log is lost, a checkpoint may still have its high watermark. The new log gets that offset, which
	// shows that committed records are missing.
	committed := s.Placement.lostHighWatermark(tp)
	var noRoom error
	var tried []*directory
	for {
		d := s.Placement.reserve(tp, tried) // picks a directory, and adds 1 to its partitionCount
		if d == nil {
			break
		}
		pl, err := s.createIn(d, tp, id, cfg, commitlog.Options{HighWatermark: committed, PartitionExisted: past.partitionExisted})
		if err == nil {
			s.table.add(pl)
			s.Placement.forgetLostLog(tp)
			pl.checkFlushInterval()
			s.Placement.forgetPreference(tp)
			s.Mover.continueMove(pl) // continues a move to another directory from before the restart, if there is one
			return pl, nil
		}
		d.partitionCount.Add(-1)
		tried = append(tried, d)
		if vfs.IsNoSpace(err) {
			noRoom = err
		} else if d.online() { // the directory is not to blame, so another one would not help
			return nil, err
		}
		s.logger.Warn("cannot create a partition in a log directory", "partition", tp.String(), "dir", d.path, "err", err)
	}
	if noRoom != nil {
		s.Placement.creationsPending.Store(true) // so that the creation is tried again when there is room
		return nil, noRoom
	}
	return nil, fmt.Errorf("no log directory is online: %w", kerr.KafkaStorageError)
}

// createIn creates a log in one directory. If the partition has a doubt, it first saves the doubts in the directory's file. After a
// crash, nothing else would show that the new log replaces a lost one.
func (s *Store) createIn(
	d *directory, tp protocol.TopicPartition, id protocol.TopicID, cfg *config.Topic, o commitlog.Options,
) (*partitionLog, error) {
	if err := d.checkNameIsFree(tp, id); err != nil {
		return nil, err
	}
	if s.Doubts.Of(tp) != replicastatus.NoDoubt {
		if err := s.Doubts.saveIfFileLacksDoubt(d); err != nil {
			return nil, err
		}
	}
	return s.opener.create(d, tp.String(), tp, id, cfg, o)
}
