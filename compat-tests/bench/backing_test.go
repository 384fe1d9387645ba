package main

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestBackFreeMemory(t *testing.T) {
	before, err := memoryOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	const more = 64e6
	release, err := backFreeMemory(before.peak + more)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	after, err := memoryOf(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	if after.peak < before.peak+more {
		t.Errorf("at most %d bytes were resident, want %d more than the %d from before", after.peak, int64(more), before.peak)
	}
	if after.resident > before.peak+more {
		t.Errorf("%d bytes are still resident, want them released", after.resident)
	}
	if _, err := backFreeMemory(1 << 60); err == nil {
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
