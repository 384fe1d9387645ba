package imageenv

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// CheckOwner returns an error if the files in a log directory belong to the user of another image, so
// that this process cannot change them. Bitnami's image runs as user 1001, and wurstmeister's as root.
func CheckOwner(dir string) error {
	const writable = 2 // W_OK of access(2)
	// If dir does not exist yet, test its nearest existing parent, in which it would be created.
	existing := dir
	for !exists(existing) && existing != filepath.Dir(existing) {
		existing = filepath.Dir(existing)
	}
	// Test the lock file too: a writable directory may still have another user's files.
	for _, path := range []string{filepath.Join(dir, ".lock"), existing} {
		info, err := os.Stat(path)
		if err != nil || !errors.Is(syscall.Access(path, writable), fs.ErrPermission) {
			continue // the path does not exist, or no permission is missing
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		ofOtherUser := ok && int(stat.Uid) != os.Geteuid()
		// If only a parent directory exists and belongs to root, that is no sign of another image.
		if ofOtherUser && (stat.Uid != 0 || exists(dir)) {
			return fmt.Errorf(`the log directory %s belongs to user %d, and the container runs as user %d: add user: `+
				`"%[2]d" to the compose file or --user %[2]d to docker run, `+
				"or change the owner of the files", dir, stat.Uid, os.Geteuid())
		}
	}
	return nil
}
