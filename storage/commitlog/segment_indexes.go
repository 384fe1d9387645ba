package commitlog

// segmentIndexes is the in-memory state of a segment's three index files. It takes twice as much memory as the rest of the
// segment, so segment.lazyIndexes is nil until the first use. An empty log never needs this state, and neither does an old
// segment that is not read after a start.
type segmentIndexes struct {
	offsets offsetIndex
	times   timeIndex
	txns    txnIndex
}

// indexOrigin has what is needed to create the segmentIndexes later. It does not change once the segment is in a log.
type indexOrigin struct {
	maxBytes int32 // segment.index.bytes
	hasTxns  bool  // the file of the transaction index exists
	empty    bool  // the offset index and the time index are known to have no entries
}

// indexes returns the segment's indexes. Any goroutine may call it. It does not access any file.
func (s *segment) indexes() *segmentIndexes {
	if x := s.lazyIndexes.Load(); x != nil {
		return x
	}
	return s.addIndexes()
}

func (s *segment) addIndexes() *segmentIndexes {
	x := new(segmentIndexes)
	x.offsets.init(s.file.dir, s.base, s.origin.maxBytes)
	x.times.init(s.file.dir, s.base, s.origin.maxBytes)
	x.txns.init(s.file.dir, s.base, s.origin.hasTxns)
	if s.origin.empty { // init has set the counts to "unknown", which would cost a look at the files later
		x.offsets.count = 0
		x.times.count = 0
	}
	s.lazyIndexes.CompareAndSwap(nil, x) // another goroutine may have been faster
	return s.lazyIndexes.Load()
}

// checkTxnIndex checks the transaction index of a segment that was just loaded. If the segment has no such file,
// its segmentIndexes are not created.
func (s *segment) checkTxnIndex(logEnd int64) error {
	if !s.origin.hasTxns {
		return nil
	}
	return s.indexes().txns.load(s.base, logEnd)
}

// releaseEmptyIndexes frees the memory and the descriptors of the indexes of a new, empty segment. The segment must not be in
// a log yet, so that no other goroutine uses it.
func (s *segment) releaseEmptyIndexes() {
	for _, f := range s.indexes().files() {
		f.discard()
	}
	s.origin.empty = true
	s.lazyIndexes.Store(nil)
}

func (x *segmentIndexes) files() []*cachedFile {
	return []*cachedFile{&x.offsets.file, &x.times.file, &x.txns.file}
}
