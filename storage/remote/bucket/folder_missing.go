package bucket

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
)

// A bucket in a folder is often on a mounted volume. If that is not mounted, all objects seem to be missing. This file tells such a
// failure from a file that really does not exist.

// checkRoot returns ErrNoBucket if the whole folder is missing, for example because its volume was unmounted.
func (f *folder) checkRoot() error {
	info, err := f.fs.Stat(f.root)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && !info.IsDir()) {
		return fmt.Errorf("%w: there is no directory %s", ErrNoBucket, f.root)
	}
	return err
}

// confirmMissing is called when a path was not found. It returns nil if the path is really missing. It returns an error if
// the whole folder is gone, or if a symbolic link on the path has no target. The objects could then be on a volume that is
// not mounted.
func (f *folder) confirmMissing(key string) error {
	// Go up to the nearest parent that can be listed. If it lists the next element of the path, that may be a dangling link.
	for child := path.Clean(key); child != "."; child = path.Dir(child) {
		parent, name := path.Dir(child), path.Base(child)
		entries, listErr := f.fs.ReadDir(f.path(parent)) // even after an error, there may be some entries
		if errors.Is(listErr, fs.ErrNotExist) {
			continue
		}
		if i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name }); i >= 0 {
			return f.checkLink(child, entries[i])
		}
		return listErr // nil if the parent could be listed: the path is then really missing
	}
	return f.checkRoot()
}

// checkLink returns an error if an entry is a symbolic link without a target.
func (f *folder) checkLink(key string, entry fs.DirEntry) error {
	if entry.Type()&fs.ModeSymlink == 0 {
		return nil
	}
	_, err := f.fs.Stat(f.path(key))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: the symbolic link %s leads nowhere", ErrNoBucket, f.path(key))
	}
	return err
}

// confirmNoFile is confirmMissing for a file. It avoids listing the file's own directory, which can have many segments.
func (f *folder) confirmNoFile(key string) error {
	_, err := f.fs.Stat(f.path(path.Dir(key)))
	if errors.Is(err, fs.ErrNotExist) {
		return f.confirmMissing(path.Dir(key))
	}
	return err
}
