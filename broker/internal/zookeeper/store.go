package zookeeper

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// Store is the file that has the data of the embedded ZooKeeper.
type Store struct {
	Path  string
	IsNew bool // this process creates it
}

// FindStore finds the embedded ZooKeeper's store in any of the log directories, because
// their order in log.dirs may change. Stored data may have an empty store beside the one that is in
// use. If there is no store, FindStore chooses the first working directory for a
// new one. At least one of the directories must work.
func FindStore(env hostenv.Env, logDirs *storage.Store) (Store, error) {
	dirs := logDirs.Dirs()
	var found []string
	for _, d := range dirs {
		file := filepath.Join(d.Path, EmbeddedFile)
		_, err := env.FS.Stat(file)
		switch {
		case err == nil:
			found = append(found, file)
		case errors.Is(err, fs.ErrNotExist):
		case d.Err != nil: // the directory has failed already, and is skipped
		default:
			return Store{}, fmt.Errorf("look for the embedded ZooKeeper's store: %w", err)
		}
	}
	if len(found) == 0 {
		for _, d := range dirs {
			if d.Err == nil {
				return Store{Path: filepath.Join(d.Path, EmbeddedFile), IsNew: true}, nil
			}
		}
	}
	if len(found) == 1 {
		return Store{Path: found[0]}, nil
	}
	return chooseUsedStore(env, found)
}

// chooseUsedStore returns the only one of several stores that has a cluster, or the first one if all are empty.
func chooseUsedStore(env hostenv.Env, found []string) (Store, error) {
	var used, empty []string
	for _, file := range found {
		blank, err := isBlank(env, file)
		if err != nil {
			return Store{}, err
		}
		if blank {
			empty = append(empty, file)
		} else {
			used = append(used, file)
		}
	}
	if len(used) > 1 {
		return Store{}, fmt.Errorf("there is more than one store of an embedded ZooKeeper: %s; "+
			"move all but the one of this cluster out of the log directories", strings.Join(used, ", "))
	}
	if len(used) == 0 {
		used = empty[:1]
		empty = empty[1:]
	}
	env.Logger.Warn("empty stores of the embedded ZooKeeper are not used, and can be deleted",
		"used", used[0], "empty", strings.Join(empty, ", "))
	return Store{Path: used[0]}, nil
}

// RemoveIfNew removes a store that this process has created and that is still unused.
func (s Store) RemoveIfNew(env hostenv.Env) error {
	if !s.IsNew {
		return nil
	}
	if _, err := env.FS.Stat(s.Path); err != nil {
		return nil // there is no such file; a test may keep the store in memory
	}
	blank, err := isBlank(env, s.Path)
	if err != nil {
		return err
	}
	if !blank { // the store has a cluster by now
		return nil
	}
	if err := env.FS.Remove(s.Path); err != nil {
		return fmt.Errorf("remove an empty store of the embedded ZooKeeper: %w", err)
	}
	return nil
}

// isBlank reports whether a store has only the nodes that a broker creates before it joins a
// cluster.
func isBlank(env hostenv.Env, file string) (blank bool, err error) {
	created := map[string]bool{"/": true} // the nodes that every broker creates, with their ancestors
	for _, name := range zkmeta.PersistentPaths() {
		for ; name != "/"; name = path.Dir(name) {
			created[name] = true
		}
	}
	store, err := env.OpenZooKeeperStore(file)
	if err != nil {
		return false, err
	}
	blank = true
	err = store.Load(func(e zkserver.Entry) error {
		builtIn := e.Key == "/zookeeper" || strings.HasPrefix(e.Key, "/zookeeper/")
		if e.Bucket == zkserver.BucketNodes && !created[e.Key] && !builtIn {
			blank = false
		}
		return nil
	})
	return blank, errors.Join(err, store.Close())
}
