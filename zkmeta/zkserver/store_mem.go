package zkserver

import "sync"

// MemStore is a Store in memory. After a server has stopped, a second server can use the same store. It sees the committed changes,
// as after a restart.
type MemStore struct {
	mu      sync.Mutex
	entries map[memKey][]byte
}

type memKey struct {
	bucket Bucket
	key    string
}

// NewMemStore returns an empty store.
func NewMemStore() *MemStore { return &MemStore{entries: map[memKey][]byte{}} }

// Load calls visit for each entry. It copies the list first, so that visit runs without the lock.
func (s *MemStore) Load(visit func(Entry) error) error {
	s.mu.Lock()
	entries := make([]Entry, 0, len(s.entries))
	for k, v := range s.entries {
		entries = append(entries, Entry{Bucket: k.bucket, Key: k.key, Value: v})
	}
	s.mu.Unlock()
	for _, e := range entries {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

// Commit applies the changes. A nil value deletes its key.
func (s *MemStore) Commit(changes []Change) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range changes {
		if c.Value == nil {
			delete(s.entries, memKey{c.Bucket, c.Key})
		} else {
			s.entries[memKey{c.Bucket, c.Key}] = c.Value
		}
	}
	return nil
}

// HasRoom is always true: unlike a disk, this store is never full.
func (s *MemStore) HasRoom() bool { return true }

// Close implements Store. It keeps the entries.
func (s *MemStore) Close() error { return nil }
