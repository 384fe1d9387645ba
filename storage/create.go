package storage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// errStopped is returned after Stop.
var errStopped = errors.New("the log directories have been closed")

// Create returns the log of a partition, and creates it if there is none. A new log goes to the
// log directory with the fewest partitions. isNew means that the partition cannot have existed
// here before. Otherwise no log is created while a directory is offline, because the log may be
// there.
//
// id is the topic's id, or zero if the controller sent none. Errors: kerr.InconsistentTopicID
// if the existing log belongs to an earlier topic of the same name, kerr.InvalidTopicException
// if the name is too long for a directory, kerr.KafkaStorageError.
func (s *Store) Create(tp protocol.TopicPartition, id protocol.TopicID, cfg *config.Topic, isNew bool) (*commitlog.Log, error) {
	if name := tp.String(); len(name) > maxDirName {
		return nil, fmt.Errorf("create partition %s: a directory's name has at most %d bytes: %w", name, maxDirName, kerr.InvalidTopicException)
	}
	release, h, err := s.claim(tp)
	if err != nil {
		return nil, fmt.Errorf("create partition %v: %w", tp, err)
	}
	defer release()
	if h == nil {
		if h, err = s.create(tp, cfg, isNew); err != nil {
			return nil, fmt.Errorf("create partition %v: %w", tp, err)
		}
	}
	if !h.dir.online() {
		return nil, fmt.Errorf("create partition %v: %w", tp, h.dir.err())
	}
	if !id.IsZero() {
		if err := h.log.Metadata.SetTopicID(id); err != nil {
			return nil, fmt.Errorf("partition %v: %w", tp, err)
		}
	}
	return h.log, nil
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

// create creates a log. If the best directory fails or is full, it tries the next one. The
// caller has claimed tp.
func (s *Store) create(tp protocol.TopicPartition, cfg *config.Topic, isNew bool) (*partitionLog, error) {
	candidates := s.preferredFirst(tp, s.byFewestPartitions())
	if !isNew && len(candidates) < len(s.dirs) {
		return nil, fmt.Errorf("its log may be in an offline log directory: %w", kerr.KafkaStorageError)
	}
	committed := s.takeMissing(tp)
	if isNew {
		committed = 0 // the lost log belonged to an earlier topic of this name
	}
	var noRoom error
	for _, d := range candidates {
		h, err := s.createIn(d, tp, cfg, committed)
		if err == nil {
			s.forgetPreference(tp)
			s.attachFuture(h)
			return h, nil
		}
		if vfs.IsNoSpace(err) {
			noRoom = err
		} else if d.online() {
			return nil, err
		}
		s.logger.Warn("cannot create a partition in a log directory", "partition", tp.String(), "dir", d.path, "err", err)
	}
	if noRoom != nil {
		s.creationsPending.Store(true)
		return nil, noRoom
	}
	return nil, fmt.Errorf("no log directory is online: %w", kerr.KafkaStorageError)
}

// createIn creates a log in a directory. committed is the high watermark of a log that was lost
// in a power failure, otherwise 0.
func (s *Store) createIn(d *directory, tp protocol.TopicPartition, cfg *config.Topic, committed int64) (_ *partitionLog, err error) {
	d.partitionCount.Add(1)
	defer func() {
		if err != nil {
			d.partitionCount.Add(-1)
		}
	}()
	// Remove entries of an earlier partition of this name. They must not be applied to the new
	// one.
	if err := d.checkpoints.removeStale(tp); err != nil {
		return nil, err
	}
	path := d.join(tp.String())
	log, err := commitlog.Open(s.options(d, path, tp, cfg, commitlog.Options{CleanedOffset: noEntry, HighWatermark: committed}))
	if vfs.IsNoSpace(err) {
		return nil, errors.Join(err, d.fs.RemoveAll(path))
	}
	if err != nil {
		if errors.Is(err, kerr.KafkaStorageError) {
			d.fail(err)
		}
		return nil, err
	}
	h := newPartitionLog(tp, d, log)
	d.checkpoints.add(h)
	s.mu.Lock()
	s.addLog(h)
	s.mu.Unlock()
	if needsFrequentFlush(h) {
		d.flushSoon()
	}
	return h, nil
}

// byFewestPartitions returns the online directories, the best one for a new partition first.
// Kafka compares only the number of partitions. Here directories that are full or hang come
// last, because nothing could be appended there.
func (s *Store) byFewestPartitions() []*directory {
	var online []*directory
	counts, full := map[*directory]int32{}, map[*directory]bool{}
	for _, d := range s.dirs {
		if d.online() {
			online = append(online, d)
			counts[d], full[d] = d.partitionCount.Load(), d.space.full.Load() || d.Hangs()
		}
	}
	slices.SortStableFunc(online, func(a, b *directory) int {
		return cmp.Or(boolCompare(full[a], full[b]), int(counts[a])-int(counts[b]))
	})
	return online
}
