package commitlog

import "github.com/gracchus-mq/gracchus/storage/vfs"

// fileRing has the open files of a FileCache, and chooses which one to close. The cache's mutex guards it.
//
// It uses the clock algorithm, which is close to least recently used. A hand moves around the ring. It skips the files that were used
// since its last visit, and takes the first other one.
type fileRing struct {
	files []*cachedFile // each file has its index here in its field slot
	hand  int
}

// evicted is the slot of a file that evict has taken.
const evicted = -1

func (r *fileRing) add(f *cachedFile) {
	f.slot = int32(len(r.files))
	r.files = append(r.files, f)
}

// remove takes a file out of the ring, and moves the ring's last file into its slot.
func (r *fileRing) remove(f *cachedFile) {
	last := len(r.files) - 1
	r.files[f.slot] = r.files[last]
	r.files[f.slot].slot = f.slot
	r.files[last] = nil
	r.files = r.files[:last]
}

// evict removes one idle file from the ring, and returns it for closing. It returns nil if there is none.
func (r *fileRing) evict() vfs.File {
	// The hand goes around twice, because the first round may only clear the files' used flags.
	for range 2 * len(r.files) {
		r.hand %= len(r.files)
		f := r.files[r.hand]
		if file := f.detachIfIdle(); file != nil {
			r.remove(f)
			f.slot = evicted
			return file
		}
		r.hand++
	}
	return nil
}

// detachIfIdle marks the file as closed and returns it. It returns nil if the file is in use, or was used since the previous call.
func (f *cachedFile) detachIfIdle() vfs.File {
	recentlyUsed := f.used.Swap(false)
	if recentlyUsed {
		return nil
	}
	if !f.mu.TryLock() { // another goroutine is working on the file; do not wait for it with the cache's mutex held
		return nil
	}
	defer f.mu.Unlock()
	return f.detach()
}
