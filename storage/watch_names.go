package storage

import (
	"path/filepath"
	"sync"
	"sync/atomic"
)

// nameChanges counts the creations, renames and removals directly in a log directory.
//
// A synced file can be found after a power loss only if the name of its partition's directory is durable too. Each sync of a file
// therefore also syncs the log directory, if a name there has changed. That one fsync covers all new names, so creating ten thousand
// partitions does not cost ten thousand fsyncs.
type nameChanges struct {
	mu     sync.Mutex // held while the names are synced
	count  atomic.Int64
	synced atomic.Int64 // the value of count when the names were last synced
}

func (n *nameChanges) add() { n.count.Add(1) }

// noteNameChange counts a change of these paths, if one of them is directly in the log directory.
func (w *watchedFS) noteNameChange(paths ...string) {
	for _, p := range paths {
		if filepath.Dir(p) == w.dir.path {
			w.names.add()
			return
		}
	}
}

// syncNames makes the names directly in the log directory durable if any has changed.
func (w *watchedFS) syncNames() error {
	if w.names.synced.Load() == w.names.count.Load() {
		return nil
	}
	w.names.mu.Lock()
	defer w.names.mu.Unlock()
	now := w.names.count.Load()
	if w.names.synced.Load() == now {
		return nil // the previous holder of the lock did it
	}
	if err := w.track(func() error { return w.fs.SyncDir(w.dir.path) }); err != nil {
		return err
	}
	w.names.synced.Store(now)
	return nil
}
