package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
)

// This file reads a segment's index of aborted transactions. Its entries are in a file, but on a full disk the last ones wait in
// memory, in tail.

// each calls yield for the entries in the file and then for those in tail, until yield returns false. The error wraps errTxnIndex if
// the file has changed since it was loaded or written. The entries that yield has got may be wrong then.
func (x *txnIndex) each(yield func(i int, t AbortedTxn) bool) error {
	x.mu.Lock()
	count, checksum, isDamaged := x.fileEntries, x.checksum, x.isDamaged
	tail := x.tail
	x.mu.Unlock()
	if isDamaged {
		return fmt.Errorf("%w: it was damaged before a truncation", errTxnIndex)
	}
	more := true
	if count > 0 {
		var parseErr error
		read, err := x.readBlocks(count, func(i int, entries []byte) {
			if more {
				more, parseErr = eachTxn(i, entries, yield)
			}
		})
		if err := cmp.Or(err, parseErr); err != nil {
			return err
		}
		if read != checksum {
			return fmt.Errorf("%w: the file has changed", errTxnIndex)
		}
	}
	if !more {
		return nil
	}
	_, err := eachTxn(count, tail, yield) // the entries of tail are numbered after those of the file
	return err
}

// readBlocks reads the first n entries of the file, and returns their checksum. visit gets some entries at a time, with the
// number of the first.
func (x *txnIndex) readBlocks(n int, visit func(i int, entries []byte)) (checksum uint32, err error) {
	file, err := x.file.acquire()
	if errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("%w: the file is gone", errTxnIndex)
	}
	if err != nil {
		return 0, err
	}
	defer x.file.release()
	block := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(block)
	const perBlock = blockSize / txnEntrySize
	for i := 0; i < n; i += perBlock {
		entries := block[:min(perBlock, n-i)*txnEntrySize]
		if err := readPadded(file, entries, int64(i*txnEntrySize)); err != nil {
			return 0, err
		}
		checksum = crc32.Update(checksum, crc32.IEEETable, entries)
		visit(i, entries)
	}
	return checksum, nil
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

// load reads the file at the broker's start. It returns errTxnIndex unless all markers lie in the offsets [base, end).
func (x *txnIndex) load(base, end int64) error {
	size, err := x.file.size()
	if err != nil {
		return err
	}
	x.fileEntries = int(size) / txnEntrySize
	if x.checksum, err = x.readBlocks(x.fileEntries, func(int, []byte) {}); err != nil {
		return err
	}
	last := base - 1
	var bad error
	err = x.each(func(i int, t AbortedTxn) bool {
		if t.LastOffset <= last || t.LastOffset >= end || t.FirstOffset > t.LastOffset {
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
