package hostenv

import (
	"path/filepath"

	"github.com/gracchus-mq/gracchus/internal/sys/mounts"
)

// isInMemory is false for a path that does not exist.
func isInMemory(path string) bool {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return false
	}
	resolved, err := filepath.EvalSymlinks(absolute)
	if err != nil {
		return false
	}
	kind := mounts.Read(mounts.OwnFile).Of(resolved).Type
	return kind == "tmpfs" || kind == "ramfs"
}
