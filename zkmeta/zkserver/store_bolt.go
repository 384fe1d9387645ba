package zkserver

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	bolt "go.etcd.io/bbolt"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	// The file grows in steps of growStep bytes.
	growStep = 4 << 20
	// minPreallocated is the minimum number of bytes that are allocated on disk beyond those in
	// use. If the disk becomes full, commits still succeed until they have used up these bytes.
	minPreallocated = 1 << 20
)

var bucketNames = map[Bucket][]byte{
	BucketMeta:     []byte("meta"),
	BucketNodes:    []byte("nodes"),
	BucketSessions: []byte("sessions"),
}

// BoltStore is a Store in one bbolt file. bbolt writes changed pages to free places, and
// then one of two meta pages, with an fsync after each. So after a crash or a power failure
// the file contains exactly the committed changes. The file is locked while it is open.
//
// bbolt grows its file without allocating the blocks, so a full disk would be noticed only in the middle of a
// commit. Therefore preallocate allocates the blocks before bbolt needs them, as long as
// the disk has room.
type BoltStore struct {
	db        *bolt.DB
	path      string
	file      vfs.File // a second handle of db's file, for preallocate
	allocated int64    // bytes of the file whose blocks are allocated
}

// OpenBolt opens the store in the file at path, or creates it. The directory must exist.
// Only the owner can read the file, because it contains session passwords and password
// hashes.
func OpenBolt(path string) (*BoltStore, error) {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if err := createBolt(path); err != nil {
			return nil, err
		}
	}
	db, err := openDB(path)
	if err != nil {
		return nil, err
	}
	if db, err = compactIfHalfFree(db, path); err != nil {
		return nil, err
	}
	file, err := vfs.OS().OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open ZooKeeper store: %w", err), db.Close())
	}
	s := &BoltStore{db: db, path: path, file: file}
	s.preallocate() // a full disk is no error here: the store can still be read, and may have free pages for commits
	return s, nil
}

// preallocate allocates blocks beyond the used part of the file. It returns false if the
// disk is full.
func (s *BoltStore) preallocate() bool {
	var used int64
	err := s.db.View(func(tx *bolt.Tx) error {
		used = tx.Size()
		return nil
	})
	if err != nil {
		return false
	}
	if used+minPreallocated <= s.allocated {
		return true
	}
	size := (used + minPreallocated + growStep - 1) / growStep * growStep
	if err := s.file.Allocate(size); err != nil {
		return false
	}
	s.allocated = size
	return true
}

// Load implements Store.
func (s *BoltStore) Load(visit func(Entry) error) error {
	return s.db.View(func(tx *bolt.Tx) error {
		for bucket, name := range bucketNames {
			b := tx.Bucket(name)
			if b == nil {
				return fmt.Errorf("ZooKeeper store %s has no bucket %q: it is not a ZooKeeper store", s.path, name)
			}
			err := b.ForEach(func(k, v []byte) error { return visit(Entry{Bucket: bucket, Key: string(k), Value: v}) })
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Commit implements Store. It sorts the changes by key, so that neighbouring nodes, which
// share pages, are written together.
func (s *BoltStore) Commit(changes []Change) error {
	slices.SortFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.Key, b.Key))
	})
	err := s.db.Update(func(tx *bolt.Tx) error {
		for _, c := range changes {
			b := tx.Bucket(bucketNames[c.Bucket])
			var err error
			if c.Value == nil {
				err = b.Delete([]byte(c.Key))
			} else {
				err = b.Put([]byte(c.Key), c.Value)
			}
			if err != nil {
				return fmt.Errorf("key %q: %w", c.Key, err)
			}
		}
		return nil
	})
	// ErrNoRoom tells the caller that the store is intact. That is certain only if the disk was full while a page was written,
	// because nothing refers to that page yet. After a failed fsync the content of the file is unknown.
	failed, isPathError := errors.AsType[*fs.PathError](err)
	if vfs.IsNoSpace(err) && isPathError && failed.Op == "write" {
		err = fmt.Errorf("%w: %w", ErrNoRoom, err)
	}
	if err != nil {
		return fmt.Errorf("commit %d changes to ZooKeeper store %s: %w", len(changes), s.path, err)
	}
	s.preallocate() // the commit has succeeded even if this fails; HasRoom reports a full disk
	return nil
}

// HasRoom implements Store.
func (s *BoltStore) HasRoom() bool { return s.preallocate() }

// Close implements Store.
func (s *BoltStore) Close() error { return errors.Join(s.db.Close(), s.file.Close()) }
