package commitlog

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"unique"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// cachedFile is a segment's file that is opened on demand, because a broker has more files than descriptors. Users call acquire
// and release. After the last release the file stays open, until the FileCache needs room for another one.
//
// Concurrency: using a file that is open changes only refs and used. Opening and closing it need mu.
type cachedFile struct {
	dir *logDir

	refs      atomic.Int32 // the number of users, or refsOfClosedFile
	used      atomic.Bool  // it was used since FileCache last considered closing it
	discarded atomic.Bool  // close for good after the last use
	slot      int32        // its index in FileCache.ring; guarded by dir.cache.mu

	mu     sync.Mutex
	base   int64 // base and ending make up the file's name
	ending unique.Handle[nameEnding]
	file   vfs.File
}

const refsOfClosedFile = -1

// nameEnding is the end of a file's name: a suffix such as ".log", and a state such as ".deleted" (see rename). The values
// are interned to save memory, because each segment has four files.
type nameEnding struct{ suffix, state string }

func newCachedFile(dir *logDir, base int64, suffix string) *cachedFile {
	f := new(cachedFile)
	f.init(dir, base, suffix)
	return f
}

func (f *cachedFile) init(dir *logDir, base int64, suffix string) {
	f.dir = dir
	f.base = base
	f.ending = unique.Make(nameEnding{suffix: suffix})
	f.refs.Store(refsOfClosedFile)
}

// acquire returns the open file. It stays open until release. Once a discarded file has been closed, the error is
// fs.ErrClosed.
func (f *cachedFile) acquire() (vfs.File, error) { return f.acquireWithFlag(0) }

// create is like acquire, but creates the file if it does not exist.
func (f *cachedFile) create() (vfs.File, error) { return f.acquireWithFlag(os.O_CREATE) }

// acquireWithFlag pins the file if it is open, or else opens it with this additional flag.
func (f *cachedFile) acquireWithFlag(flag int) (vfs.File, error) {
	if f.pin() {
		return f.file, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pin() { // another goroutine opened it
		return f.file, nil
	}
	if f.discarded.Load() {
		return nil, &fs.PathError{Op: "open", Path: f.dir.join(f.name()), Err: fs.ErrClosed}
	}
	f.dir.cache.reserve()
	file, err := f.dir.open(f.name(), flag)
	if err != nil {
		f.dir.cache.unreserve()
		return nil, err
	}
	f.file = file
	f.used.Store(true)
	f.dir.cache.add(f)
	f.refs.Store(1)
	return file, nil
}

// openUncached opens the file once more, with vfs.Uncached. The caller closes it.
func (f *cachedFile) openUncached() (vfs.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.discarded.Load() {
		return nil, &fs.PathError{Op: "open", Path: f.dir.join(f.name()), Err: fs.ErrClosed}
	}
	return f.dir.openExactly(f.name(), os.O_RDONLY|vfs.Uncached)
}

// pin adds a reference if the file is open.
func (f *cachedFile) pin() bool {
	for {
		n := f.refs.Load()
		if n <= refsOfClosedFile {
			return false
		}
		if f.refs.CompareAndSwap(n, n+1) {
			if !f.used.Load() { // a load is cheaper than a store, and the flag is usually set
				f.used.Store(true)
			}
			return true
		}
	}
}

// release ends one acquire.
func (f *cachedFile) release() {
	users := f.refs.Add(-1)
	if users == 0 && f.discarded.Load() {
		f.close()
	}
}

// detach marks the file as closed and returns it for closing. It returns nil if the file is in use, or closed already.
// The caller holds mu.
func (f *cachedFile) detach() vfs.File {
	if !f.refs.CompareAndSwap(0, refsOfClosedFile) {
		return nil
	}
	file := f.file
	f.file = nil
	return file
}

// close closes the file unless it is in use. The next acquire opens it again. Unless the file is discarded, the caller must make sure
// that nobody acquires it during the call. Otherwise the file could be reopened just before cache.remove, and would then be open
// without being in the cache.
func (f *cachedFile) close() {
	f.mu.Lock()
	file := f.detach()
	f.mu.Unlock()
	if file != nil {
		f.dir.cache.remove(f)
		file.Close()
	}
}

// discard closes the file for good, now or after its last use.
func (f *cachedFile) discard() {
	f.discarded.Store(true)
	f.close()
}

// name returns the file's name. The caller holds mu, or is the only user of the file.
func (f *cachedFile) name() string {
	ending := f.ending.Value()
	return fileName(f.base, ending.suffix) + ending.state
}

// setStateInMemory changes the state in f.ending. The caller holds mu, or is the only user of the file.
func (f *cachedFile) setStateInMemory(state string) {
	f.ending = unique.Make(nameEnding{f.ending.Value().suffix, state})
}

// rename renames the file on the disk. state is the suffix that marks its new state: deletedSuffix,
// cleanedSuffix, swapSuffix, or "" for a file in normal use. An open file stays usable.
func (f *cachedFile) rename(state string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dir.mu.RLock()
	defer f.dir.mu.RUnlock()
	if f.dir.abandoned { // the log is no longer allowed to use its directory
		return &fs.PathError{Op: "rename", Path: filepath.Join(f.dir.path, f.name()), Err: fs.ErrClosed}
	}
	to := fileName(f.base, f.ending.Value().suffix) + state
	if err := f.dir.fs.Rename(filepath.Join(f.dir.path, f.name()), filepath.Join(f.dir.path, to)); err != nil {
		return err
	}
	f.setStateInMemory(state)
	return nil
}

// handOver closes the file for good, and calls the function take, which moves the file at path out of the log. The partition's
// directory cannot be renamed during the call, so path stays valid.
func (f *cachedFile) handOver(take func(path string) error) error {
	f.discard()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dir.mu.RLock()
	defer f.dir.mu.RUnlock()
	path := filepath.Join(f.dir.path, f.name())
	if f.dir.abandoned {
		return &fs.PathError{Op: "rename", Path: path, Err: fs.ErrClosed}
	}
	return take(path)
}

// remove removes the file if it exists. The file must not be in use. It can be created again.
func (f *cachedFile) remove() error {
	f.close()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dir.remove(f.name())
}

// replace replaces the file's content atomically, see vfs.ReplaceFile. The file must not be in
// use.
func (f *cachedFile) replace(data []byte) error {
	f.close()
	return vfs.ReplaceFile(f.dir.fs, f.path(), data)
}

// path returns the file's current path. A rename can make it outdated as soon as the call returns.
func (f *cachedFile) path() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dir.join(f.name())
}

func (f *cachedFile) with(use func(vfs.File) error) error {
	file, err := f.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	return use(file)
}

func (f *cachedFile) sync() error { return f.with(vfs.File.Sync) }

func (f *cachedFile) truncate(size int64) error {
	return f.with(func(file vfs.File) error { return file.Truncate(size) })
}

func (f *cachedFile) size() (size int64, err error) {
	err = f.with(func(file vfs.File) error {
		size, err = file.Size()
		return err
	})
	return size, err
}
