package config

import (
	"fmt"
	"path/filepath"

	"github.com/gracchus-mq/gracchus/internal/sys/service"
)

// Tiered storage can keep its objects in a folder instead of a bucket. This file finds and checks that folder.

// remoteFolder returns the folder that has the objects, and the property that names it.
// It returns "" if the store is not a folder. l has the broker's settings from all their sources.
func (l *layers) remoteFolder() (folder, property string) {
	r := l.current.Remote
	if r == nil || r.Store.Folder == "" {
		return "", ""
	}
	folder = filepath.Join(r.Store.Folder, filepath.Dir(r.Objects.KeyPrefix)) // a key prefix such as "a/b-" adds the folder "a"
	if l.values.string(remoteURLProperty) != "" {
		return folder, remoteURLProperty
	}
	return folder, l.values.string(storagePrefixProperty) + rsmRoot
}

// checkRemoteFolder refuses a folder whose name was read in the wrong encoding. It also refuses a
// folder inside a log directory, which the broker would take for a partition.
func (l *layers) checkRemoteFolder() error {
	folder, property := l.remoteFolder()
	if folder == "" {
		return nil
	}
	if hint := misreadHint(folder); hint != "" { // the folder does not exist, but one with the name in another encoding does
		return fmt.Errorf("%s: %q does not exist%s", property, folder, hint)
	}
	for _, dir := range l.current.Storage.Dirs {
		if below, err := filepath.Rel(service.Resolve(dir), service.Resolve(folder)); err == nil && filepath.IsLocal(below) {
			return fmt.Errorf("%s: %s is in the log directory %s, which is only for partitions; choose a folder outside of log.dirs",
				property, folder, dir)
		}
	}
	return nil
}
