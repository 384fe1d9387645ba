package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// folder is a Bucket in a directory. The key of an object is the path of its file below the root, as in the
// FileSystemStorage of Aiven's tiered storage plugin.
// Several processes may share the directory. If a system call hangs, the method hangs too, even after its context has ended.
//
// The directory is often on a mounted volume. If that is not mounted, all objects seem to be missing. So a file counts as missing only
// after confirmMissing or confirmNoFile has checked the path to it.
type folder struct {
	fs   vfs.FS
	root string
}

func openFolder(root string, env Env) (Bucket, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	f := &folder{fs: env.FS, root: root}
	if !env.MustExist {
		err = f.mkdirAllDurably(root)
	}
	if err == nil {
		err = f.checkRoot()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the folder %s for tiered storage: %w", root, err)
	}
	return f, nil
}

// mkdirAllDurably creates a directory and its parents if they are missing, and syncs the new names.
func (f *folder) mkdirAllDurably(dir string) error {
	parent := filepath.Dir(dir)
	_, err := f.fs.Stat(dir)
	switch {
	case err == nil: // it exists already
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case parent == dir: // the root of the file system cannot be created
		return err
	}
	if err := f.mkdirAllDurably(parent); err != nil {
		return err
	}
	if err := f.fs.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return f.fs.SyncDir(parent)
}

func (f *folder) String() string { return "file://" + f.root }

func (f *folder) Close() {}

func (f *folder) path(key string) string { return filepath.Join(f.root, key) }

// checkFileKey refuses keys that would leave the folder, name the same file as another key, or look like an unfinished upload.
func checkFileKey(key string) error {
	if !fs.ValidPath(key) || key == "." || strings.HasSuffix(key, uploadSuffix) {
		return errors.New(`a key in a folder must be a relative path without "//", "." and ".."`)
	}
	return nil
}

// wrapError adds the operation and the key to an error, and returns nil for nil. A missing permission becomes ErrDenied, unless
// it concerns the source, the file that is being uploaded.
func (f *folder) wrapError(operation, key string, err error) error {
	if errors.Is(err, fs.ErrPermission) && !errors.Is(err, ErrSource) {
		err = fmt.Errorf("%w: %w", ErrDenied, err)
	}
	return failed(f, operation, key, err)
}

func (f *folder) GetRange(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	body, err := f.getRange(ctx, key, position, length)
	return body, f.wrapError("read", key, err)
}

func (f *folder) getRange(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	if err := errors.Join(ctx.Err(), checkFileKey(key), checkRange(position, length)); err != nil {
		return nil, err
	}
	file, err := f.fs.OpenFile(f.path(key), os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		err = f.confirmNoFile(key)
		if err == nil {
			err = ErrNotFound
		}
	}
	if err != nil {
		return nil, err
	}
	size, err := file.Size()
	if err == nil {
		length, err = rangeLength(size, position, length)
	}
	if err != nil {
		closeErr := file.Close()
		return nil, errors.Join(err, closeErr)
	}
	body := io.NewSectionReader(file, position, length)
	return &download{ctx: ctx, body: body, left: length, url: objectURL(f, key), close: file.Close}, nil
}

func (f *folder) Delete(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		err := errors.Join(ctx.Err(), checkFileKey(key))
		if err == nil {
			err = f.remove(key)
		}
		if err != nil {
			return f.wrapError("delete", key, err)
		}
	}
	return nil
}

// remove durably removes a file, and the directories that become empty.
func (f *folder) remove(key string) error {
	err := f.fs.Remove(f.path(key))
	if errors.Is(err, fs.ErrNotExist) {
		err = f.confirmNoFile(key)
	}
	if err != nil {
		return err
	}
	for dir := path.Dir(key); dir != "."; dir = path.Dir(dir) {
		if err := f.fs.SyncDir(f.path(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		// Simply try to remove the directory, which fails unless it is empty. The trailing slash matters if dir is a symbolic link:
		// without it, Remove would delete the link even if its target has files.
		if err := f.fs.Remove(f.path(dir) + "/"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil // the directory is not empty
		}
	}
	if err := f.checkRoot(); err != nil {
		return err
	}
	return f.fs.SyncDir(f.root)
}

func (f *folder) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		err := f.walk(ctx, prefix, func(key string, info fs.FileInfo) error {
			if strings.HasSuffix(key, uploadSuffix) {
				return nil
			}
			if !yield(Object{Key: key, Size: info.Size(), Modified: info.ModTime()}, nil) {
				return fs.SkipAll
			}
			return nil
		})
		if err != nil && err != fs.SkipAll {
			yield(Object{}, f.wrapError("list", prefix, err))
		}
	}
}

// walk visits the files whose keys have the prefix. Files may disappear meanwhile.
func (f *folder) walk(ctx context.Context, prefix string, visit func(key string, info fs.FileInfo) error) error {
	dir, start := path.Split(prefix) // "a/b/se" means the entries of "a/b/" whose names start with "se"
	// checkFileKey takes only the keys of files, so a made-up name is added to check dir.
	if err := errors.Join(ctx.Err(), checkFileKey(dir+"file")); err != nil {
		return err
	}
	entries, err := f.fs.ReadDir(f.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return f.confirmMissing(dir)
	}
	if err != nil {
		return err
	}
	for _, entry := range entries {
		key := dir + entry.Name()
		if !strings.HasPrefix(entry.Name(), start) || key == "lost+found" { // only the superuser can read lost+found
			continue
		}
		info, err := f.fs.Stat(f.path(key))
		switch {
		case errors.Is(err, fs.ErrNotExist): // skip the file if it was just deleted, but fail if a volume is missing
			err = errors.Join(f.checkLink(key, entry), f.confirmNoFile(key))
		case err == nil && info.IsDir():
			err = f.walk(ctx, key+"/", visit)
		case err == nil:
			err = visit(key, info)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
