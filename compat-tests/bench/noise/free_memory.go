// Package noise keeps the host and Go's runtime from disturbing a measurement.
package noise

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// returnedBlock is the size of the smallest free block of memory that Linux returns to its host.
const returnedBlock = 2 << 20

// BackFreeMemory makes sure that the host backs the given number of bytes of free memory, until the
// caller calls release.
//
// A virtual machine may return its free memory to the host every two seconds. The first write to such
// a page waits until the host provides a new one. This wait counts as processor time of the writing
// process. Filling the page cache can then cost more than everything else that a broker does with
// large batches. This happens now and then, to any of the measured brokers.
//
// So BackFreeMemory touches the memory, and frees all but one page of each block. The kernel cannot
// return the rest of such a block, and uses it before it splits a whole one. Small and large writes get
// their pages from different free blocks, so it does this once with small pages and once with huge ones.
func BackFreeMemory(bytes int64) (release func(), err error) {
	half := (bytes/returnedBlock + 1) * returnedBlock
	taken, err := unix.Mmap(-1, 0, int(2*half), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return nil, fmt.Errorf("take %d MB of memory: %w", bytes/1e6, err)
	}
	if err := errors.Join(touchAndFree(taken[:half], unix.MADV_NOHUGEPAGE), touchAndFree(taken[half:], unix.MADV_HUGEPAGE)); err != nil {
		return nil, errors.Join(err, unix.Munmap(taken))
	}
	return func() { _ = unix.Munmap(taken) }, nil // fails only for memory that is not mapped
}

// touchAndFree writes to each page of mapped memory. Then it frees all but the first page of each block.
// pages is the advice that selects small or huge pages.
func touchAndFree(taken []byte, pages int) error {
	_ = unix.Madvise(taken, pages) // fails only if the kernel has no huge pages
	page := os.Getpagesize()
	for at := 0; at < len(taken); at += page {
		taken[at] = 1
	}
	for at := 0; at+page < len(taken); at += returnedBlock {
		// This splits a huge page. Otherwise the kernel would free its parts only when memory is short.
		_ = unix.Madvise(taken[at:at+page], unix.MADV_COLD)
		if err := unix.Madvise(taken[at+page:min(at+returnedBlock, len(taken))], unix.MADV_DONTNEED); err != nil {
			return fmt.Errorf("free memory: %w", err)
		}
	}
	return nil
}
