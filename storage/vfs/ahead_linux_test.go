package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestCrashFreesBlocksAhead in compat-tests checks the system calls on a real ext4.
func TestWhichDisksAllocateAhead(t *testing.T) {
	for _, c := range []struct {
		name string
		disk unix.Statfs_t
		want bool
	}{
		{"ext4", unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Blocks: 1000, Bavail: 101}, true},
		{"ext4, nearly full", unix.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Blocks: 1000, Bfree: 150, Bavail: 100}, false},
		{"XFS", unix.Statfs_t{Type: unix.XFS_SUPER_MAGIC, Blocks: 1000, Bavail: 900}, false},
		{"tmpfs", unix.Statfs_t{Type: unix.TMPFS_MAGIC, Blocks: 1000, Bavail: 900}, false},
	} {
		if got := allocatesAhead(&c.disk); got != c.want {
			t.Errorf("%s: allocates ahead: %v, want %v", c.name, got, c.want)
		}
	}
}
