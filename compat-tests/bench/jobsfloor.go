package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// timeToOpen measures what an order by key adds at least: to read, check and decompress each batch of a partition
// once. It looks at no record.
func timeToOpen(dir string, records int) (time.Duration, error) {
	segments, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		return 0, err
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Timespec
	var o batchOpener
	err = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before)
	for _, name := range segments {
		err = errors.Join(err, o.openSegment(name))
	}
	err = errors.Join(err, unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after))
	if err == nil && o.records != records {
		err = fmt.Errorf("%s has %d records, want %d", dir, o.records, records)
	}
	return time.Duration(after.Nano() - before.Nano()), err
}

// batchOpener opens batches that are uncompressed, or have one block of Snappy.
type batchOpener struct {
	stored, payload []byte
	records         int
}

func (o *batchOpener) openSegment(name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	for err == nil {
		err = o.openNext(file)
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func (o *batchOpener) openNext(file *os.File) (err error) {
	const lengthEnd, checkedFrom, codecMask = 12, 21, 7
	o.stored = slices.Grow(o.stored[:0], lengthEnd)[:lengthEnd]
	if _, err := io.ReadFull(file, o.stored); err != nil {
		return err
	}
	length := int(binary.BigEndian.Uint32(o.stored[lengthEnd-4:]))
	o.stored = slices.Grow(o.stored, length)[:lengthEnd+length]
	if _, err := io.ReadFull(file, o.stored[lengthEnd:]); err != nil {
		return err
	}
	var batch kmsg.RecordBatch
	if batch.ReadFrom(o.stored) != nil || crc32.Checksum(o.stored[checkedFrom:], castagnoli) != uint32(batch.CRC) {
		return fmt.Errorf("%s has a damaged batch", file.Name())
	}
	o.records += int(batch.NumRecords)
	if batch.Attributes&codecMask != 0 {
		o.payload, err = snappy.Decode(o.payload[:cap(o.payload)], batch.Records)
	}
	return err
}
