package offline

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A file with a hard link keeps its owner. If the test does not run as root, an attempt to give the file away shows as an error.
func TestHardLinkKeepsItsOwner(t *testing.T) {
	dir := t.TempDir()
	outside := filepath.Join(t.TempDir(), "outside")
	if err := os.WriteFile(outside, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(outside, filepath.Join(dir, ".lock")); err != nil {
		t.Fatal(err)
	}
	all := owners{{dir: dir, uid: os.Geteuid() + 1, gid: os.Getegid()}}
	if err := all.giveFiles(".lock", "missing"); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(outside)
	if err != nil {
		t.Fatal(err)
	}
	if uid := int(info.Sys().(*syscall.Stat_t).Uid); uid != os.Geteuid() {
		t.Errorf("the linked file was given to user %d", uid)
	}
}
