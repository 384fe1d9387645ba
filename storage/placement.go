package storage

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// maxPreferred is how many partitions can have a preferred directory. A request can name any number
// of partitions that will never exist.
const maxPreferred = 100_000

// PreferDir has a partition that is not here yet created in the log directory path. The wish is
// forgotten when the partition is created or deleted, and when the broker stops.
func (s *Store) PreferDir(tp protocol.TopicPartition, path string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, here := s.logs[tp.Topic][tp.Partition]; here || len(s.preferred) >= maxPreferred {
		return
	}
	if s.preferred == nil {
		s.preferred = map[protocol.TopicPartition]string{}
	}
	s.preferred[tp] = path
}

func (s *Store) forgetPreference(tp protocol.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.preferred, tp)
}

// preferredFirst moves the preferred directory of a partition to the front.
func (s *Store) preferredFirst(tp protocol.TopicPartition, dirs []*directory) []*directory {
	s.mu.RLock()
	path, known := s.preferred[tp]
	s.mu.RUnlock()
	if i := slices.IndexFunc(dirs, func(d *directory) bool { return known && d.path == path }); i > 0 {
		d := dirs[i]
		return slices.Insert(slices.Delete(dirs, i, i+1), 0, d)
	}
	return dirs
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

// takeMissing returns the high watermark of a partition whose directory is missing, or 0.
func (s *Store) takeMissing(tp protocol.TopicPartition) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	offset := s.missing[tp]
	delete(s.missing, tp)
	return offset
}

// OnSpaceAvailable calls f when a log directory is no longer full and some partitions could not
// be created because of it. Call it before Start. f must not block.
func (s *Store) OnSpaceAvailable(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onSpaceAvailable = append(s.onSpaceAvailable, f)
}

func (s *Store) retryCreations() {
	if !s.creationsPending.Swap(false) {
		return
	}
	s.mu.RLock()
	onRoom := s.onSpaceAvailable
	s.mu.RUnlock()
	for _, f := range onRoom {
		f()
	}
}
