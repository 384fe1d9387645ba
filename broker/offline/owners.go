package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// owners remembers who owns each log directory. An administrator may run a command as root, while the broker runs as another
// user. The broker must be able to use the files that the command creates, so they are given to the directory's owner afterwards.
type owners []logDirOwner

type logDirOwner struct {
	dir      string
	uid, gid int
	missing  []string // dir and its parents that did not exist; uid and gid are then those of the parent that did
}

// ownersOf returns the owners of log directories. It returns none unless this process runs as root.
func ownersOf(dirs []string) owners {
	if os.Geteuid() != 0 {
		return nil
	}
	var all owners
	for _, dir := range dirs {
		path, err := filepath.Abs(dir)
		if err != nil {
			continue
		}
		o := findOwner(path)
		if o.uid != 0 { // otherwise root is the owner, or the owner is unknown, and nothing has to change
			all = append(all, o)
		}
	}
	return all
}

// findOwner returns the owner of a directory or, if that does not exist, of its nearest parent that does. The uid is 0 if the owner
// cannot be found out.
func findOwner(dir string) logDirOwner {
	o := logDirOwner{dir: dir}
	path := dir
	info, err := os.Stat(path)
	for errors.Is(err, fs.ErrNotExist) && path != filepath.Dir(path) {
		o.missing = append(o.missing, path)
		path = filepath.Dir(path)
		info, err = os.Stat(path)
	}
	if err != nil {
		return o
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		o.uid = int(stat.Uid)
		o.gid = int(stat.Gid)
	}
	return o
}

// giveFiles gives the newly created directories, and the named files in each log directory, to the owner of that log directory.
func (all owners) giveFiles(files ...string) error {
	var errs []error
	for _, o := range all {
		created := o.missing
		for _, name := range files {
			created = append(created, filepath.Join(o.dir, name))
		}
		for _, path := range created {
			if err := o.giveFile(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, fmt.Errorf("give a new file to the owner of %s: %w", o.dir, err))
			}
		}
	}
	return errors.Join(errs...)
}

// giveFile gives one file or directory to the owner, unless it has hard links.
func (o logDirOwner) giveFile(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if hasHardLinks(info) {
		return nil
	}
	return os.Lchown(path, o.uid, o.gid)
}

// hasHardLinks reports whether a file has more than one name. Such a file must keep its owner, because it may be any of root's
// files, to which the owner of the log directory has placed a link.
func hasHardLinks(info fs.FileInfo) bool {
	if info.IsDir() { // a directory cannot have hard links, although its Nlink is usually above 1
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink > 1
}

// giveAllFiles is like giveFiles, but for all files in the log directories that belong to root. That is needed because opening
// a log can create files.
func (all owners) giveAllFiles() error {
	errs := []error{all.giveFiles()}
	for _, o := range all {
		if err := o.giveRootFiles(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("give the new files to the owner of %s: %w", o.dir, err))
		}
	}
	return errors.Join(errs...)
}

// giveRootFiles gives all of root's files in the directory to its owner. It follows no link out of the directory, and leaves
// files with hard links alone. The directory's owner could otherwise place a link to any of root's files, and be given that file.
func (o logDirOwner) giveRootFiles() error {
	root, err := os.OpenRoot(o.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path == "lost+found" && entry.IsDir() { // it belongs to the file system, and must stay root's
			return fs.SkipDir
		}
		info, err := root.Lstat(path)
		if err != nil {
			return err
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		if !ok || stat.Uid != 0 || hasHardLinks(info) {
			return nil
		}
		return root.Lchown(path, o.uid, o.gid)
	})
}
