package harness

import (
	"os"
	"syscall"
	"testing"
)

// Many systems have /tmp on a tmpfs, and the embedded ZooKeeper maps its file.
func TestOwnMemoryLeavesOutFilesOfATmpfs(t *testing.T) {
	const size = 32 << 20
	file, err := os.CreateTemp("/dev/shm", "gracchus-")
	if err != nil {
		t.Skip("this needs a tmpfs:", err)
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if err := file.Truncate(size); err != nil {
		t.Fatal(err)
	}
	growth := func(fd, flags int) int {
		before := ownMemory(t)
		pages, err := syscall.Mmap(fd, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, flags)
		if err != nil {
			t.Fatal(err)
		}
		defer syscall.Munmap(pages)
		for at := 0; at < size; at += os.Getpagesize() {
			pages[at] = 1
		}
		return ownMemory(t) - before
	}
	if got := growth(int(file.Fd()), syscall.MAP_SHARED); got > size/2 {
		t.Errorf("a mapped file of %d bytes counts as %d", size, got)
	}
	if got := growth(-1, syscall.MAP_PRIVATE|syscall.MAP_ANON); got < size/2 {
		t.Errorf("%d bytes of own memory count as %d", size, got)
	}
}

func ownMemory(t *testing.T) int {
	t.Helper()
	bytes, err := OwnMemoryOf(os.Getpid(), "VmRSS")
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}
