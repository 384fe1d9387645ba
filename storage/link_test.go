package storage

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// A partition may be a symbolic link to another disk. Its deletion removes only its own files,
// and follows no link inside.
func TestDeleteLinkedPartition(t *testing.T) {
	base := t.TempDir()
	dir, elsewhere, foreign := filepath.Join(base, "data"), filepath.Join(base, "elsewhere"), filepath.Join(base, "foreign")
	s := loaded(t, vfs.OS(), dir)
	fill(t, mustCreate(t, s, tp("t", 0)), 3)
	stop(t, s)
	link := filepath.Join(dir, "t-0")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.Rename(link, elsewhere))
	check(os.Symlink(elsewhere, link))
	check(os.WriteFile(filepath.Join(elsewhere, "notes"), nil, 0o600))
	check(os.Mkdir(foreign, 0o700))
	check(os.WriteFile(filepath.Join(foreign, "00000000000000000000.log"), nil, 0o600))
	check(os.Symlink(foreign, filepath.Join(elsewhere, "link")))
	s = loaded(t, vfs.OS(), dir)
	defer stop(t, s)
	check(s.Delete(tp("t", 0)))
	check(s.Directories[0].removeDeleted(time.Now(), 0))
	names := func(dir string) (names []string) {
		entries, err := os.ReadDir(dir)
		check(err)
		for _, e := range entries {
			names = append(names, e.Name())
		}
		return names
	}
	if got := names(elsewhere); !slices.Equal(got, []string{"link", "notes"}) {
		t.Errorf("the link's target has %v, want link and notes", got)
	}
	if got := names(foreign); len(got) != 1 {
		t.Errorf("a directory that does not belong to the partition has %v, want its one file", got)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "t-0*")); len(left) > 0 {
		t.Errorf("the log directory still has %v", left)
	}
}
