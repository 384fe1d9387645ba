package damagetest

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// maxFileSize is above the size of each file in a test.
const maxFileSize = 1 << 30

// withoutContent lists the files whose bytes mean nothing. They are neither copied nor damaged.
var withoutContent = []string{".lock", "gracchus-reserve", "gracchus.sock"}

// Version is a copy of a log directory. Its keys are paths within that directory.
type Version map[string]file

type file struct {
	content  []byte
	modified time.Time
}

// Copy returns the present version of a log directory. It leaves out the files that vanish meanwhile.
func Copy(fsys vfs.FS, dir string) (Version, error) {
	v := Version{}
	return v, v.add(fsys, dir, ".")
}

// add copies a file, or a directory with all below it.
func (v Version) add(fsys vfs.FS, dir, name string) error {
	whole := path.Join(dir, name)
	info, err := fsys.Stat(whole)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		content, err := vfs.ReadFile(fsys, whole, maxFileSize)
		if err == nil {
			v[name] = file{content: content, modified: info.ModTime()}
		}
		return err
	}
	entries, err := fsys.ReadDir(whole)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if slices.Contains(withoutContent, e.Name()) {
			continue
		}
		if err := v.add(fsys, dir, path.Join(name, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// names returns the sorted paths of the files below a directory. "." is the log directory.
func (v Version) names(below string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v)), func(name string) bool {
		return below != "." && !strings.HasPrefix(name, below+"/")
	})
}

// putBack replaces a directory by this version of it. The result survives a power failure.
func (v Version) putBack(fsys vfs.FS, dir, below string) error {
	entries, err := fsys.ReadDir(path.Join(dir, below))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if slices.Contains(withoutContent, e.Name()) {
			continue
		}
		if err := fsys.RemoveAll(path.Join(dir, below, e.Name())); err != nil {
			return err
		}
	}
	changed := map[string]bool{dir: true}
	for _, name := range v.names(below) {
		whole := path.Join(dir, name)
		changed[path.Dir(whole)] = true
		if err := v[name].create(fsys, whole); err != nil {
			return err
		}
	}
	for name := range changed {
		if err := fsys.SyncDir(name); err != nil {
			return err
		}
	}
	return nil
}

func (f file) create(fsys vfs.FS, name string) error {
	if err := fsys.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	if err := vfs.WriteFile(fsys, name, f.content, true); err != nil {
		return err
	}
	return fsys.SetModTime(name, f.modified)
}
