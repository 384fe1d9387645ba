package vfs

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// TestContract in package vfstest checks what OS has in common with the other file systems.

func mustOpen(t *testing.T, fsys FS, name string, flag int) File {
	t.Helper()
	f, err := fsys.OpenFile(name, flag, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// If the file system cannot allocate blocks, they are written.
func TestFill(t *testing.T) {
	name := filepath.Join(t.TempDir(), "f")
	f := mustOpen(t, OS(), name, os.O_RDWR|os.O_CREATE)
	defer f.Close()
	const size = 100_000
	if _, err := f.WriteAt([]byte("abc"), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.(*osFile).fill(size); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(name)
	if zeros := bytes.Count(got, []byte{0}); err != nil || len(got) != size || string(got[:3]) != "abc" || zeros > size/100 {
		t.Errorf("the file has %d bytes, %d of them zero, error %v; want %d written ones", len(got), zeros, err, size)
	}
}
