package zkserver_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// smallDisk mounts a file system of the given size. That requires root.
func smallDisk(t *testing.T, bytes int) string {
	t.Helper()
	dir := t.TempDir()
	err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d", bytes))
	if err != nil && os.Getenv("CI") != "true" {
		t.Skipf("a disk that is full, for want of the right to mount one: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// On a full disk, a commit succeeds if it fits into the allocated blocks. Otherwise it
// changes nothing. After space was freed, commits succeed again.
func TestBoltOnFullDisk(t *testing.T) {
	dir := smallDisk(t, 8<<20)
	path := filepath.Join(dir, "zk")
	s := openBolt(t, path)
	defer func() { s.Close() }()
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 16<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("filling the disk: error %v, want ENOSPC", err)
	}
	want := contents(t, s)
	put := func(i, n int) error {
		key, value := fmt.Sprintf("/node/%d", i), strings.Repeat("v", n)
		err := s.Commit([]zkserver.Change{{Bucket: zkserver.BucketNodes, Key: key, Value: []byte(value)}})
		if err == nil {
			want[fmt.Sprintf("%d %s", zkserver.BucketNodes, key)] = value
		}
		return err
	}
	refused := 0
	for i := range 200 {
		if err := put(i, 50_000); errors.Is(err, zkserver.ErrNoRoom) {
			refused++
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if refused == 0 || refused > 150 {
		t.Errorf("%d of 200 commits failed, want 1 to 150", refused)
	}
	if s.HasRoom() {
		t.Error("HasRoom is true on a full disk")
	}
	if got := contents(t, s); !maps.Equal(got, want) {
		t.Errorf("%d entries are there, %d were committed", len(got), len(want))
	}
	for range 2 {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = openBolt(t, path)
		if got := contents(t, s); !maps.Equal(got, want) {
			t.Errorf("%d entries are there after opening it again, %d were committed", len(got), len(want))
		}
		if err := os.Remove(filler); err == nil && !s.HasRoom() {
			t.Error("HasRoom is false after a file was removed")
		}
		for i := range 20 {
			if err := put(i, 51_000); err != nil && !errors.Is(err, zkserver.ErrNoRoom) {
				t.Fatal(err)
			}
		}
	}
	if err := put(1000, 500_000); err != nil {
		t.Errorf("a commit after room was made: %v", err)
	}
	if got := contents(t, s); !maps.Equal(got, want) {
		t.Errorf("%d entries are there, %d were committed", len(got), len(want))
	}
}

// A store that is due for compaction can be opened although the disk has no room for the copy.
func TestBoltSkipsCompactionOnFullDisk(t *testing.T) {
	const diskSize = 32 << 20
	dir := smallDisk(t, diskSize)
	path := filepath.Join(dir, "zk")
	s := openBolt(t, path)
	defer func() { s.Close() }()
	for _, c := range []zkserver.Change{
		{Bucket: zkserver.BucketNodes, Key: "/large", Value: make([]byte, 18<<20)},
		{Bucket: zkserver.BucketNodes, Key: "/large"}, // frees most of the file
		{Bucket: zkserver.BucketNodes, Key: "/kept", Value: []byte("v")},
	} {
		if err := s.Commit([]zkserver.Change{c}); err != nil {
			t.Fatal(err)
		}
	}
	want := contents(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "filler"), make([]byte, diskSize), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("filling the disk: error %v, want ENOSPC", err)
	}
	s = openBolt(t, path)
	if got := contents(t, s); !maps.Equal(got, want) {
		t.Errorf("the store contains %v, want %v", got, want)
	}
	if _, err := os.Stat(path + ".new"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the temporary file of the compaction: error %v, want os.ErrNotExist", err)
	}
}
