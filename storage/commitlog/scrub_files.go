package commitlog

import "slices"

// closedIndexFiles returns the segment's index files that are not open. The scrubber closes them again after each step. It visits
// every segment, and would otherwise push the files that clients need out of the FileCache.
func (s *segment) closedIndexFiles() []*cachedFile {
	x := s.indexes()
	all := []*cachedFile{&x.offsets.file, &x.times.file, &x.txns.file}
	return slices.DeleteFunc(all, func(f *cachedFile) bool { return f.refs.Load() != refsOfClosedFile })
}

// closeIfIdle closes those of the files that are open and not in use. Unlike with cachedFile.close, others may acquire them meanwhile.
func (c *FileCache) closeIfIdle(files []*cachedFile) {
	for _, f := range files {
		c.mu.Lock()
		f.used.Store(false)
		file := f.detachIfIdle()
		if file != nil {
			c.ring.remove(f)
			c.countFiles(-1)
		}
		c.mu.Unlock()
		if file != nil {
			file.Close()
		}
	}
}
