package vfs

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A read is complete, whichever part of it is in the page cache.
func TestReadPartlyCached(t *testing.T) {
	f := mustOpen(t, OS(), filepath.Join(t.TempDir(), "f"), os.O_RDWR|os.O_CREATE).(*osFile)
	defer f.Close()
	content := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)   // never fails
	for page := 0; page < len(content); page += 4096 { // a large write would be cached only as a whole
		if _, err := f.WriteAt(content[page:page+4096], int64(page)); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	for _, cached := range []int64{1 << 20, 1 << 19, 4096, 0} {
		if err := unix.Fadvise(int(f.Fd()), cached, 0, unix.FADV_DONTNEED); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, len(content))
		if n, err := f.ReadAt(got, 5); n != len(content)-5 || err != io.EOF || !bytes.Equal(got[:n], content[5:]) {
			t.Errorf("with %d cached bytes: %d read, error %v; want all from byte 5 on, and EOF", cached, n, err)
		}
	}
}
