package vfs

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// Reads at any position and of any length return what a normal read does, also for bytes that are not on the disk yet.
func TestUncachedReads(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	content := make([]byte, 3*uncachedPiece+1234)
	for i := range content {
		content[i] = byte(random.Int())
	}
	path := filepath.Join(t.TempDir(), "file")
	if err := WriteFile(OS(), path, content, false); err != nil {
		t.Fatal(err)
	}
	f, err := OS().OpenFile(path, os.O_RDONLY|Uncached, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for range 100 {
		at := random.IntN(len(content) + 5000)
		got := make([]byte, 1+random.IntN(2*uncachedPiece))
		want := content[min(at, len(content)):min(at+len(got), len(content))]
		n, err := f.ReadAt(got, int64(at))
		if !bytes.Equal(got[:n], want) || errors.Is(err, io.EOF) != (n < len(got)) {
			t.Fatalf("a read of %d bytes at %d returns %d and %v, want %d", len(got), at, n, err, len(want))
		}
	}
}
