package vfs

import (
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
)

// writtenFiles returns n files with unsynced content.
func writtenFiles(t *testing.T, n int) (files []File) {
	t.Helper()
	dir := t.TempDir()
	for i := range n {
		f := mustOpen(t, OS(), filepath.Join(dir, strconv.Itoa(i)), os.O_RDWR|os.O_CREATE)
		t.Cleanup(func() { f.Close() })
		if _, err := f.WriteAt([]byte("abc"), 0); err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	return files
}

// Each file gets one result, and only the closed one an error.
func TestSyncAll(t *testing.T) {
	for _, c := range []struct{ files, closed int }{{0, -1}, {1, -1}, {1, 0}, {5, -1}, {5, 0}, {5, 2}, {5, 4}} {
		files := writtenFiles(t, c.files)
		if c.closed >= 0 {
			files[c.closed].Close()
		}
		results := make([]atomic.Int32, len(files))
		SyncAll(files, func(i int, err error) {
			results[i].Add(1)
			if (err != nil) != (i == c.closed) {
				t.Errorf("%+v: file %d has the error %v", c, i, err)
			}
		})
		for i := range results {
			if n := results[i].Load(); n != 1 {
				t.Errorf("%+v: file %d has %d results, want 1", c, i, n)
			}
		}
	}
}
