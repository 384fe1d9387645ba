package simulator

import (
	"sync"

	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// embeddedStore is the store of the embedded ZooKeeper, as one process sees it.
type embeddedStore struct {
	*zkserver.MemStore

	mu       sync.Mutex
	detached bool // the process is dead, but its goroutines may still commit
}

func (s *embeddedStore) Commit(changes []zkserver.Change) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.detached {
		return nil
	}
	return s.MemStore.Commit(changes)
}

// detach drops all further commits. No commit runs during saveDisk, so the store and the disk are from the same moment.
func (s *embeddedStore) detach(saveDisk func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	saveDisk()
	s.detached = true
}
