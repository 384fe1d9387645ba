package zkserver

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	// lockTimeout is how long OpenBolt waits for the file lock, in case the process that has it is
	// about to end. The system releases the lock of a killed process at once.
	lockTimeout = 500 * time.Millisecond
	// A file of at least compactFrom bytes is rewritten when it is opened, if more than
	// half of it is free. bbolt reuses pages but never shrinks a file.
	compactFrom = 16 << 20
)

// ErrStoreInUse means that this or another process has the store's file open. OpenBolt returns this error wrapped.
var ErrStoreInUse = errors.New("store is in use")

// createBolt creates an empty store under a temporary name, and renames it when it is
// complete and durable. Otherwise a power failure while bbolt writes its first pages would
// leave a store that cannot be opened.
func createBolt(path string) error {
	tmp := newFileName(path)
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("create ZooKeeper store: %w", err)
	}
	db, err := openFile(tmp)
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		for _, name := range bucketNames {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return fmt.Errorf("create ZooKeeper store %s: %w", path, err)
	}
	return renameDurably(tmp, path)
}

func newFileName(path string) string { return path + ".new" }

func renameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return fmt.Errorf("put ZooKeeper store in place: %w", err)
	}
	dir, err := os.Open(filepath.Dir(to))
	if err != nil {
		return fmt.Errorf("put ZooKeeper store in place: %w", err)
	}
	if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
		return fmt.Errorf("sync directory of ZooKeeper store %s: %w", to, err)
	}
	return nil
}

// openDB opens the store, and checks that the opened file still has this name. Another
// process may have replaced the file (by compaction) before this one got the lock.
func openDB(path string) (*bolt.DB, error) {
	const attempts = 10
	for range attempts {
		before, err := os.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("open ZooKeeper store: %w", err)
		}
		db, err := openFile(path)
		if err != nil {
			return nil, err
		}
		after, err := os.Stat(path)
		if err == nil && os.SameFile(before, after) {
			return db, nil
		}
		if err := db.Close(); err != nil {
			return nil, fmt.Errorf("open ZooKeeper store: %w", err)
		}
	}
	return nil, fmt.Errorf("open ZooKeeper store %s: %w: other processes replace the file again and again", path, ErrStoreInUse)
}

func openFile(path string) (*bolt.DB, error) {
	db, err := bolt.Open(path, 0o600, &bolt.Options{
		Timeout: lockTimeout,
		// Rebuild the list of free pages when opening the file, instead of writing it with
		// each commit. The file is small, and clients wait for commits.
		NoFreelistSync: true,
		FreelistType:   bolt.FreelistMapType,
	})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("ZooKeeper store %s: %w: another broker, or another process, has it open", path, ErrStoreInUse)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch):
		return nil, fmt.Errorf("ZooKeeper store %s is damaged, or is not a ZooKeeper store: %w", path, err)
	case err != nil:
		return nil, fmt.Errorf("open ZooKeeper store: %w", err)
	}
	db.AllocSize = growStep
	return db, nil
}

// compactIfHalfFree returns db, or a compacted copy that has replaced it. It keeps both files open, and thus locked, during
// the rename, so that no other process can open the store in between.
func compactIfHalfFree(db *bolt.DB, path string) (*bolt.DB, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open ZooKeeper store: %w", err), db.Close())
	}
	free := int64(db.Stats().FreePageN) * int64(db.Info().PageSize)
	if info.Size() < compactFrom || free < info.Size()/2 {
		return db, nil
	}
	tmp := newFileName(path)
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(fmt.Errorf("compact ZooKeeper store: %w", err), db.Close())
	}
	small, err := openFile(tmp)
	if vfs.IsNoSpace(err) { // the store works without compaction
		_ = os.Remove(tmp) // the file may not exist; if it stays, the next compaction removes it
		return db, nil
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	const bytesPerTransaction = 1 << 20
	err = bolt.Compact(small, db, bytesPerTransaction)
	if vfs.IsNoSpace(err) {
		return db, errors.Join(small.Close(), os.Remove(tmp))
	}
	if err == nil {
		err = renameDurably(tmp, path)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("compact ZooKeeper store %s: %w", path, err), small.Close(), os.Remove(tmp), db.Close())
	}
	if err := db.Close(); err != nil {
		return nil, errors.Join(fmt.Errorf("compact ZooKeeper store %s: %w", path, err), small.Close())
	}
	return small, nil
}
