package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
)

// This file reads a segment's index of aborted transactions. Its entries are in a file, but on a full disk the last ones wait in
// memory, in tail.

// each calls yield for the entries in the file and then for those in tail, until yield returns false.
func (x *txnIndex) each(yield func(i int, t AbortedTxn) bool) error {
	x.mu.Lock()
	count := x.fileEntries
	tail := x.tail
	x.mu.Unlock()
	if count != 0 {
		n, more, err := x.eachInFile(count, yield)
		if err != nil || !more {
			return err
		}
		count = n
	}
	_, err := eachTxn(count, tail, yield) // the entries of tail are numbered after those of the file
	return err
}

// eachInFile calls yield for the entries in the file, and returns their number. count is that number,
// or txnCountFromFileSize. more is false if yield returned false.
func (x *txnIndex) eachInFile(count int, yield func(i int, t AbortedTxn) bool) (n int, more bool, err error) {
	file, err := x.file.acquire()
	if errors.Is(err, fs.ErrNotExist) {
		return 0, true, nil
	}
	if err != nil {
		return 0, false, err
	}
	defer x.file.release()
	n = count
	if n == txnCountFromFileSize {
		size, err := file.Size()
		if err != nil {
			return 0, false, err
		}
		n = int(size) / txnEntrySize
	}
	block := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(block)
	const perBlock = blockSize / txnEntrySize
	for i := 0; i < n; i += perBlock {
		entries := block[:min(perBlock, n-i)*txnEntrySize]
		if err := readFull(file, entries, int64(i*txnEntrySize)); err != nil {
			return 0, false, err
		}
		if more, err := eachTxn(i, entries, yield); err != nil || !more {
			return 0, false, err
		}
	}
	return n, true, nil
}

// eachTxn calls yield for entries. The first one has number i.
func eachTxn(i int, entries []byte, yield func(i int, t AbortedTxn) bool) (more bool, err error) {
	for len(entries) > 0 {
		t, err := parseTxn(entries)
		if err != nil {
			return false, err
		}
		if !yield(i, t) {
			return false, nil
		}
		i++
		entries = entries[txnEntrySize:]
	}
	return true, nil
}

// bytes returns all entries, or nil if there are none.
func (x *txnIndex) bytes() (data []byte, err error) {
	err = x.each(func(_ int, t AbortedTxn) bool {
		data = appendTxn(data, t)
		return true
	})
	return data, err
}

// check returns errTxnIndex if the entries cannot belong to a segment that begins at base.
func (x *txnIndex) check(base int64) error {
	last := base - 1
	var bad error
	err := x.each(func(i int, t AbortedTxn) bool {
		if t.LastOffset <= last || t.FirstOffset > t.LastOffset {
			bad = fmt.Errorf("%w: entry %d has offsets %d to %d", errTxnIndex, i, t.FirstOffset, t.LastOffset)
		}
		last = t.LastOffset
		return bad == nil
	})
	if err != nil {
		return err
	}
	return bad
}
