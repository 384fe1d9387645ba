package commitlog

import "github.com/gracchus-mq/gracchus/storage/vfs"

// A segment that grows fast gets disk blocks ahead of its end, because that makes appends cheaper.
// Unlike the topic setting preallocate, this does not change the size of the file. So readers, recovery
// and Kafka see no difference. The unused blocks are freed when the segment is sealed.
const (
	// largeAppend is the smallest append that gains from blocks that are already allocated.
	largeAppend = 64 << 10
	// minAhead is the least that is allocated. Smaller steps would scatter the file over the disk.
	minAhead = 2 << 20
	// maxAhead bounds the unused blocks of a log, in bytes.
	maxAhead = 8 << 20
)

// allocateAhead is called before n bytes are appended. It allocates blocks for them and for later appends, up to segmentBytes,
// unless the blocks up to s.allocated are enough. The unused blocks are at most a quarter of the segment's size, so that many
// small logs waste no space.
func (s *segment) allocateAhead(file vfs.File, n, segmentBytes int64) {
	size := s.size.Load()
	ahead := min(size/4, maxAhead)
	if n < largeAppend || ahead < minAhead || size+n <= int64(s.allocated) {
		return
	}
	if a, ok := file.(vfs.AheadAllocator); ok {
		s.allocated = int32(min(size+n+ahead, segmentBytes))
		a.AllocateAhead(size, int64(s.allocated)-size)
	}
}

// freeAhead frees the blocks after the end of the segment's file.
func (s *segment) freeAhead() error {
	s.allocated = 0
	return s.file.with(func(file vfs.File) error {
		if a, ok := file.(vfs.AheadAllocator); ok {
			a.FreeAhead()
		}
		return nil
	})
}
