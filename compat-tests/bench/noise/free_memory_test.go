package noise

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
)

func TestBackFreeMemory(t *testing.T) {
	before, err := process.MemoryOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	const more = 64e6
	release, err := BackFreeMemory(before.Peak + more)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	after, err := process.MemoryOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if after.Peak < before.Peak+more {
		t.Errorf("at most %d bytes were resident, want %d more than the %d from before", after.Peak, int64(more), before.Peak)
	}
	if after.Resident > before.Peak+more {
		t.Errorf("%d bytes are still resident, want them released", after.Resident)
	}
	if _, err := BackFreeMemory(1 << 60); err == nil {
		t.Error("more memory was taken than the machine has")
	}
}

func TestOnePageOfEachBlockStays(t *testing.T) {
	taken, err := unix.Mmap(-1, 0, 3*returnedBlock+100, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(taken)
	if err := touchAndFree(taken, unix.MADV_HUGEPAGE); err != nil {
		t.Fatal(err)
	}
	for at := 0; at < len(taken); at += os.Getpagesize() {
		if kept, want := taken[at] != 0, at%returnedBlock == 0; kept != want { // a freed page reads as zeros
			t.Fatalf("the page at %d is kept: %v, want %v", at, kept, want)
		}
	}
}
