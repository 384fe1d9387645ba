package commitlog

import (
	"errors"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// segmentList has the segments of a log, and creates new ones.
type segmentList struct {
	cfg *atomic.Pointer[config.Topic]
	dir *logDir

	// current is not empty once the log is open. Base offsets ascend, and all segments but the last one are sealed. The list is
	// replaced with mu held, and never changed in place.
	current atomic.Pointer[[]*segment]
	last    atomic.Pointer[segment] // the last segment of current; it saves each append two cache misses
}

func (sl *segmentList) size() (bytes int64) {
	for _, s := range sl.list() {
		bytes += s.size.Load()
	}
	return bytes
}

func (sl *segmentList) list() []*segment { return *sl.current.Load() }

// active returns the segment that is written to. It may change at any time, unless the caller holds mu or is
// the only user of the log.
func (sl *segmentList) active() *segment { return sl.last.Load() }

// publish replaces the list. Readers that have the old one go on with it.
func (sl *segmentList) publish(list []*segment) {
	var last *segment
	if len(list) > 0 {
		last = list[len(list)-1]
	}
	sl.last.Store(last)
	sl.current.Store(&list)
}

// discard closes the files of all segments for good.
func (sl *segmentList) discard() {
	for _, s := range sl.list() {
		s.discard()
	}
}

// dropped reports whether retention, truncation or compaction has removed a segment from the log.
func (sl *segmentList) dropped(s *segment) bool { return !slices.Contains(sl.list(), s) }

// retryIfReplaced calls use with the segments. If that fails and the list of segments has
// changed meanwhile, it tries again with the new list. The files of segments that retention,
// truncation or compaction has removed are closed or deleted, so errors about them are no
// failures.
func (sl *segmentList) retryIfReplaced(use func(list []*segment) error) error {
	for {
		list := sl.current.Load()
		err := use(*list)
		if err == nil || sl.current.Load() == list && !errors.Is(err, errTruncated) {
			return err
		}
	}
}

// eachBatch calls visit for the batches that have offsets in [from, upTo), until visit returns an error.
// h has the batch's position and offsets. For a batch in format 2, raw has the bytes of the header, and is valid only during the
// call. The caller holds mu. If the batches are committed or in sealed segments, it can hold syncMu instead.
func (sl *segmentList) eachBatch(from, upTo int64, visit func(s *segment, h header, raw record.Batch) error) error {
	list := sl.list()
	if from >= upTo {
		return nil // do not search for from: its segment may have no complete batch yet
	}
	for _, s := range segmentsFrom(list, from) {
		if s.base >= upTo {
			break
		}
		if err := s.eachBatch(from, upTo, visit); err != nil {
			return err
		}
	}
	return nil
}

func (s *segment) eachBatch(from, upTo int64, visit func(s *segment, h header, raw record.Batch) error) error {
	startPosition := int64(0)
	if from > s.base {
		h, found, err := s.findByOffset(from, s.size.Load())
		if err != nil || !found {
			return err
		}
		startPosition = h.position
	}
	var visitErr error
	_, _, err := s.file.findBatch(startPosition, s.size.Load(), func(h header, raw []byte) (stop bool) {
		if h.base >= upTo {
			return true
		}
		visitErr = visit(s, h, raw)
		return visitErr != nil
	})
	if err != nil {
		return err
	}
	return visitErr
}

// undoCreate removes the files of a segment whose creation failed with err. They must not stay,
// because the previous segment goes on and may grow beyond the base offset of this one. It returns
// err, or the error of a removal.
func (sl *segmentList) undoCreate(s *segment, err error) error {
	s.discard()
	sl.dir.changed = true
	for _, f := range s.files() {
		if rerr := sl.dir.remove(f.name()); rerr != nil {
			return rerr
		}
	}
	return err
}

// newSegment returns a segment with this base offset. It does not access any file. hasTxns says whether the segment has a file
// with an index of aborted transactions.
func (sl *segmentList) newSegment(base int64, hasTxns bool) *segment {
	cfg := sl.cfg.Load()
	s := &segment{base: base, created: time.Now(), jitterMS: jitter(cfg)}
	// The times of the first append and of the roll both start as the time of creation.
	s.firstAppendMS = s.created.UnixMilli()
	s.rolledMS.Store(s.firstAppendMS)
	s.file.init(sl.dir, base, logSuffix)
	s.origin = indexOrigin{maxBytes: cfg.SegmentIndexBytes, hasTxns: hasTxns} // for the indexes, which are created at their first use
	return s
}

// indexOfSegment returns the index of the last segment whose base offset is ≤ offset, or −1.
func indexOfSegment(list []*segment, offset int64) int {
	return sort.Search(len(list), func(i int) bool { return list[i].base > offset }) - 1
}

// segmentsFrom returns the segment that contains offset, and all later ones. If offset lies before the first one, it returns them all.
func segmentsFrom(list []*segment, offset int64) []*segment {
	return list[max(0, indexOfSegment(list, offset)):]
}

// hasSegmentAt reports whether a segment begins exactly at base.
func hasSegmentAt(list []*segment, base int64) bool {
	i := indexOfSegment(list, base)
	return i >= 0 && list[i].base == base
}

// nextBase returns the base offset of the segment after s, or end if there is none.
func (sl *segmentList) nextBase(s *segment, end int64) int64 {
	list := sl.list()
	if i := indexOfSegment(list, s.base) + 1; i < len(list) {
		return list[i].base
	}
	return end
}
