package bucket

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// uploadSuffix ends the name of a file that Put has not finished.
const uploadSuffix = ".gracchus-upload"

func (f *folder) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	// pausingReader lets the caller slow the upload down. sizeChecker also marks the body's errors with ErrSource.
	err := f.put(ctx, key, &sizeChecker{body: pausingReader{ctx, body}, size: size})
	return f.wrapError("upload", key, err)
}

// put writes a temporary file, syncs it, and renames it. Readers thus see the whole object or none.
func (f *folder) put(ctx context.Context, key string, body io.Reader) error {
	if err := errors.Join(ctx.Err(), checkFileKey(key), f.checkRoot()); err != nil {
		return err
	}
	temporary := key + "." + rand.Text() + uploadSuffix
	file, err := f.create(temporary)
	if err != nil {
		return err
	}
	err = writeSyncAndClose(ctx, file, body)
	if err == nil {
		err = f.fs.Rename(f.path(temporary), f.path(key))
	}
	if err != nil {
		_ = f.remove(temporary) // AbortUploads tries again
		return err
	}
	return f.syncParents(key)
}

// create makes a file and its directories. It tries again if a deletion removes an empty directory meanwhile.
func (f *folder) create(key string) (file vfs.File, err error) {
	const attempts = 10
	for range attempts {
		err = f.fs.MkdirAll(f.path(path.Dir(key)), 0o755)
		if err == nil {
			file, err = f.fs.OpenFile(f.path(key), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		}
		// MkdirAll returns ErrExist if it finds a directory that is then removed before it can check it.
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return file, err
}

func writeSyncAndClose(ctx context.Context, file vfs.File, body io.Reader) error {
	_, err := copyAll(limitedWriter{ctx, io.NewOffsetWriter(file, 0)}, body)
	if err == nil {
		err = file.Sync()
	}
	closeErr := file.Close()
	return errors.Join(err, closeErr)
}

// syncParents syncs all directories above a file. Another process may have created one of them without syncing it yet.
func (f *folder) syncParents(key string) error {
	dir := key
	for dir != "." {
		dir = path.Dir(dir)
		if err := f.fs.SyncDir(f.path(dir)); err != nil {
			return err
		}
	}
	return nil
}

// limitedWriter waits before each write until the rate in the context allows the bytes.
type limitedWriter struct {
	ctx context.Context
	to  io.Writer
}

func (w limitedWriter) Write(p []byte) (int, error) {
	if err := waitForRate(w.ctx, int64(len(p))); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

func (f *folder) AbortUploads(ctx context.Context, prefix string) error {
	err := f.walk(ctx, prefix, func(key string, _ fs.FileInfo) error {
		if !strings.HasSuffix(key, uploadSuffix) {
			return nil
		}
		return f.remove(key)
	})
	return f.wrapError("abort the uploads of", prefix, err)
}
