package vfstest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Op is a kind of operation that Faults can make fail.
type Op string

const (
	OpOpen     Op = "open"
	OpMkdir    Op = "mkdir"
	OpRemove   Op = "remove" // also RemoveAll
	OpRename   Op = "rename"
	OpReadDir  Op = "readdir"
	OpStat     Op = "stat" // also Size
	OpModTime  Op = "modtime"
	OpSyncDir  Op = "syncdir"
	OpLock     Op = "lock"
	OpSpace    Op = "space"
	OpRead     Op = "read"
	OpWrite    Op = "write"
	OpTruncate Op = "truncate"
	OpAllocate Op = "allocate"
	OpSync     Op = "sync"
)

// Changes reports whether operations of this kind change the disk.
func (o Op) Changes() bool {
	switch o {
	case OpMkdir, OpRemove, OpRename, OpModTime, OpSyncDir, OpWrite, OpTruncate, OpAllocate, OpSync:
		return true
	}
	return false
}

// Call describes an operation before it is done.
type Call struct {
	Op   Op
	Name string // of the file or directory; the old name of a rename
	N    int64  // number of the operation in this file system, from 1
	Len  int    // OpWrite: number of bytes to write
	// Creates is true for an OpOpen that creates the file if it does not exist.
	Creates bool
}

// ErrInjected is an error for tests that need no particular one.
var ErrInjected = errors.New("injected fault")

// ShortWrite is an error that an injector (the function passed to Faults.Inject) can return for OpWrite. The first N bytes are
// written, and then the write fails with Err.
type ShortWrite struct {
	N   int
	Err error
}

func (e *ShortWrite) Error() string { return fmt.Sprintf("short write of %d bytes: %v", e.N, e.Err) }
func (e *ShortWrite) Unwrap() error { return e.Err }

// Faults is a file system whose operations can be made to fail (Inject), to take longer (Delay) or to hang (Hang). That
// applies to the operations that Op lists. Its methods may be called concurrently.
type Faults struct {
	inner   vfs.FS
	mu      sync.Mutex
	n       int64 // the number of operations so far
	inject  func(Call) error
	delay   func(Call) time.Duration // nil: no operation is delayed
	hangs   func(Call) bool          // nil: no operation hangs
	resumed chan struct{}            // closed by Resume
	hung    int                      // number of operations that hang now
}

// NewFaults returns a file system that passes everything on to inner until Inject or Hang is
// called.
func NewFaults(inner vfs.FS) *Faults { return &Faults{inner: inner} }

// Inject sets the injector; nil removes it. It is called for one operation at a time, with a
// mutex held, and must not use the file system. The operation fails with the returned error.
func (f *Faults) Inject(inject func(Call) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.inject = inject
}

// Delay makes each operation wait for the time that delay returns. Operations wait independently of each other. delay is
// called with a mutex held, like an injector.
func (f *Faults) Delay(delay func(Call) time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.delay = delay
}

// Hang makes all operations hang for which hangs returns true, until Resume is called. hangs is
// called with a mutex held, like an injector.
func (f *Faults) Hang(hangs func(Call) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hangs = hangs
	f.resumed = make(chan struct{})
}

// Resume lets all operations that hang continue. None hangs afterwards.
func (f *Faults) Resume() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.hangs != nil {
		close(f.resumed)
		f.hangs = nil
	}
}

// Hung returns the number of operations that hang now.
func (f *Faults) Hung() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hung
}

// HangChanges returns an argument for Hang. It selects the operations that change dir or something below it.
func HangChanges(dir string) func(Call) bool {
	return func(c Call) bool {
		changes := c.Op.Changes() || (c.Op == OpOpen && c.Creates)
		return changes && strings.HasPrefix(c.Name+"/", dir+"/")
	}
}

// Calls returns the number of operations so far.
func (f *Faults) Calls() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.n
}

// FailNth returns an injector that makes the operation with number n fail.
func FailNth(n int64, err error) func(Call) error {
	return func(c Call) error {
		if c.N == n {
			return err
		}
		return nil
	}
}

// FailOp returns an injector that makes all operations of one kind fail, if the name of their file contains part.
func FailOp(op Op, part string, err error) func(Call) error {
	return func(c Call) error {
		if c.Op == op && strings.Contains(c.Name, part) {
			return err
		}
		return nil
	}
}

// FullAfter returns an injector that simulates a disk that is full after this number of written bytes.
func FullAfter(bytes int) func(Call) error {
	return func(c Call) error {
		if c.Op != OpWrite {
			return nil
		}
		if c.Len <= bytes {
			bytes -= c.Len
			return nil
		}
		n := bytes
		bytes = 0
		return &ShortWrite{N: n, Err: vfs.ErrNoSpace}
	}
}

// check is called before an operation. It applies the delay, the hang and the injector, in this order, and returns the error
// with which the operation must fail. length is 0 except for a write.
func (f *Faults) check(op Op, name string, length int) error {
	return f.checkCall(Call{Op: op, Name: name, Len: length})
}

func (f *Faults) checkCall(c Call) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.n++
	c.N = f.n
	if f.delay != nil {
		delay := f.delay(c)
		f.mu.Unlock()
		time.Sleep(delay)
		f.mu.Lock()
	}
	if f.hangs != nil && f.hangs(c) {
		goOn := f.resumed
		f.hung++
		f.mu.Unlock()
		<-goOn
		f.mu.Lock()
		f.hung--
	}
	if f.inject == nil {
		return nil
	}
	if err := f.inject(c); err != nil {
		return &fs.PathError{Op: string(c.Op), Path: c.Name, Err: err}
	}
	return nil
}

func (f *Faults) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if err := f.checkCall(Call{Op: OpOpen, Name: name, Creates: flag&os.O_CREATE != 0}); err != nil {
		return nil, err
	}
	file, err := f.inner.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &faultyFile{file, f}, nil
}

func (f *Faults) MkdirAll(name string, perm fs.FileMode) error {
	if err := f.check(OpMkdir, name, 0); err != nil {
		return err
	}
	return f.inner.MkdirAll(name, perm)
}

func (f *Faults) Remove(name string) error {
	if err := f.check(OpRemove, name, 0); err != nil {
		return err
	}
	return f.inner.Remove(name)
}

func (f *Faults) RemoveAll(name string) error {
	if err := f.check(OpRemove, name, 0); err != nil {
		return err
	}
	return f.inner.RemoveAll(name)
}

func (f *Faults) Rename(oldName, newName string) error {
	if err := f.check(OpRename, oldName, 0); err != nil {
		return err
	}
	return f.inner.Rename(oldName, newName)
}

func (f *Faults) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := f.check(OpReadDir, name, 0); err != nil {
		return nil, err
	}
	return f.inner.ReadDir(name)
}

func (f *Faults) Stat(name string) (fs.FileInfo, error) {
	if err := f.check(OpStat, name, 0); err != nil {
		return nil, err
	}
	return f.inner.Stat(name)
}

func (f *Faults) SetModTime(name string, modified time.Time) error {
	if err := f.check(OpModTime, name, 0); err != nil {
		return err
	}
	return f.inner.SetModTime(name, modified)
}

func (f *Faults) SyncDir(name string) error {
	if err := f.check(OpSyncDir, name, 0); err != nil {
		return err
	}
	return f.inner.SyncDir(name)
}

func (f *Faults) Lock(name string) (io.Closer, error) {
	if err := f.check(OpLock, name, 0); err != nil {
		return nil, err
	}
	return f.inner.Lock(name)
}

func (f *Faults) Space(name string) (usable, total int64, err error) {
	if err := f.check(OpSpace, name, 0); err != nil {
		return 0, 0, err
	}
	return f.inner.Space(name)
}

func (f *Faults) WriteBack(name string) error { return f.inner.WriteBack(name) }

func (f *Faults) DropCache(name string) error { return f.inner.DropCache(name) }

// faultyFile is a file of Faults. It does not implement vfs.OSFiler, with which callers could use the real file and bypass the faults.
type faultyFile struct {
	vfs.File
	fs *Faults
}

func (f *faultyFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.fs.check(OpRead, f.Name(), 0); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

func (f *faultyFile) WriteAt(p []byte, off int64) (int, error) {
	err := f.fs.check(OpWrite, f.Name(), len(p))
	if err == nil {
		return f.File.WriteAt(p, off)
	}
	if short, ok := errors.AsType[*ShortWrite](err); ok && short.N > 0 {
		n, werr := f.File.WriteAt(p[:min(short.N, len(p))], off)
		if werr != nil {
			err = werr
		}
		return n, err
	}
	return 0, err
}

func (f *faultyFile) Truncate(size int64) error {
	if err := f.fs.check(OpTruncate, f.Name(), 0); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

func (f *faultyFile) Allocate(size int64) error {
	if err := f.fs.check(OpAllocate, f.Name(), 0); err != nil {
		return err
	}
	return f.File.Allocate(size)
}

func (f *faultyFile) Sync() error {
	err := f.fs.check(OpSync, f.Name(), 0)
	if err == nil {
		return f.File.Sync()
	}
	// After a failed fsync, the unsynced data may never reach the disk. The files of Mem can simulate that.
	if lossy, ok := f.File.(interface{ failSync() }); ok {
		lossy.failSync()
	}
	return err
}

func (f *faultyFile) Size() (int64, error) {
	if err := f.fs.check(OpStat, f.Name(), 0); err != nil {
		return 0, err
	}
	return f.File.Size()
}
