package vfs_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// withoutKernel hides the methods that only files of the operating system have.
type withoutKernel struct{ vfs.File }

func TestCopy(t *testing.T) {
	t.Parallel()
	content := make([]byte, 200_000) // several times the buffer of Copy
	rand.NewChaCha8([32]byte{}).Read(content)
	for name, use := range map[string]struct {
		fs   vfs.FS
		dir  string
		wrap func(vfs.File) vfs.File
	}{
		"kernel":  {vfs.OS(), t.TempDir(), func(f vfs.File) vfs.File { return f }},
		"process": {vfs.OS(), t.TempDir(), func(f vfs.File) vfs.File { return withoutKernel{f} }},
		"memory":  {vfstest.NewMem(), "/", func(f vfs.File) vfs.File { return f }},
	} {
		open := func(name string) vfs.File {
			f, err := use.fs.OpenFile(filepath.Join(use.dir, name), os.O_RDWR|os.O_CREATE, 0o644)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { f.Close() })
			return use.wrap(f)
		}
		from, to := open("from"), open("to")
		if _, err := from.WriteAt(content, 0); err != nil {
			t.Fatal(err)
		}
		if _, err := to.WriteAt([]byte("head"), 0); err != nil {
			t.Fatal(err)
		}
		if err := vfs.Copy(to, 4, from, 5, int64(len(content)-5)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := make([]byte, len(content))
		if _, err := to.ReadAt(got[:len(content)-1], 0); err != nil && !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		if want := append([]byte("head"), content[5:]...); !bytes.Equal(got[:len(want)], want) {
			t.Errorf("%s: the copy differs", name)
		}
		if err := vfs.Copy(to, 0, from, 5, int64(len(content))); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: a copy beyond the end returned %v", name, err)
		}
	}
}

func TestCopyReportsWhoseDiskFailed(t *testing.T) {
	t.Parallel()
	for _, op := range []vfstest.Op{vfstest.OpRead, vfstest.OpWrite} {
		faults := vfstest.NewFaults(vfstest.NewMem())
		var files [2]vfs.File
		for i, name := range []string{"/from", "/to"} {
			f, err := faults.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			files[i] = f
		}
		if _, err := files[0].WriteAt([]byte("hello"), 0); err != nil {
			t.Fatal(err)
		}
		faults.Inject(vfstest.FailOp(op, "", vfstest.ErrInjected))
		if err := vfs.Copy(files[1], 0, files[0], 0, 5); !errors.Is(err, vfstest.ErrInjected) {
			t.Errorf("%s failed, and Copy returned %v", op, err)
		}
	}
}
