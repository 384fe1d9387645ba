package server

import (
	"context"
	"io"
	"syscall"
	"time"
)

// This file reads a large frame. Its memory counts against budgets that the connections share (see frame_memory.go).

// The body begins as large as the connection's largest frame so far, because the next frame is probably similar. These are the
// bounds of that first size.
const (
	minFirstBody = 32 << 10
	maxFirstBody = 1100 << 10
)

// readLarge reads a frame that does not fit the chunk. Beyond its first size, the body grows in steps, so that a client must really
// send the bytes for which it takes memory.
func (f *frameReader) readLarge(ctx context.Context, size int) ([]byte, error) {
	buffered := f.chunk.b[f.r:f.w] // the beginning of the frame
	if f.budgetsFor != nil {
		f.largeFrame.budgets = f.budgetsFor(buffered)
		f.largeFrame.received.Store(0)
		defer f.largeFrame.endReading()
	}
	// A slow frame keeps memory from others. It gets a fixed time, plus the time that it takes at minFrameRate bytes a second.
	allowed := frameGrace + time.Duration(size/minFrameRate)*time.Second
	f.deadline.Store(time.Now().Add(allowed).UnixNano())
	defer f.deadline.Store(0)
	// f.charge takes the memory from the budgets, and may wait for it. The capacity that it grants is either wanted, or the size of
	// the whole frame.
	received := len(buffered)
	wanted := min(size, max(minFirstBody, f.largestSoFar))
	capacity, err := f.charge(ctx, received, wanted, size)
	if err != nil {
		return nil, err
	}
	f.body = f.pool.get(capacity)
	copy(f.body.b[:capacity], buffered) // all of it fits, because no chunk is larger than minFirstBody
	f.r += received
	f.dropChunk()
	for received < size {
		if received == capacity {
			capacity, err = f.grow(ctx, received, size)
			if err != nil {
				return nil, err
			}
		}
		n, err := f.fillBody(f.body.b[received:capacity])
		received += n
		f.largeFrame.received.Store(int64(received))
		if n == 0 && err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		f.touch()
	}
	f.largestSoFar = min(max(f.largestSoFar, size), maxFirstBody)
	return f.body.b[:size], nil
}

// grow replaces the full body by a larger one, and returns its size. The new body is four times as large, or as large as
// the whole frame (see charge).
func (f *frameReader) grow(ctx context.Context, received, size int) (capacity int, err error) {
	wanted := min(size, 4*received)
	capacity, err = f.charge(ctx, received, wanted, size)
	if err != nil {
		return 0, err
	}
	larger := f.pool.get(capacity)
	copy(larger.b, f.body.b[:received])
	f.pool.put(f.body)
	f.body = larger
	return capacity, nil
}

// fillBody reads at least one byte of the body, or returns an error.
func (f *frameReader) fillBody(into []byte) (int, error) {
	if f.raw == nil { // the connection is not a TCP socket; a TCP socket has f.raw with or without TLS
		return f.conn.Read(into)
	}
	f.bodyFree = into
	err := f.awaitSocket(f.bodyCallback)
	f.bodyFree = nil
	if err != nil {
		return 0, err
	}
	return f.bodyBytesRead, f.readErr
}

// tryReadBody reads the bytes that have arrived into f.bodyFree, and sets f.bodyBytesRead and f.readErr. It returns false if its
// caller has to wait for bytes.
func (f *frameReader) tryReadBody(fd uintptr) (done bool) {
	defer f.transfer.end(f.transfer.begin()) // the time counts for the client's quota
	f.bodyBytesRead, f.readErr = f.readNow(fd, f.bodyFree)
	if f.bodyBytesRead == 0 && f.readErr == nil {
		f.readErr = io.EOF
	}
	if f.readErr == syscall.EAGAIN {
		// Let the kernel wake the reader only when much of the missing data is there, and not for every packet.
		missing := max(0, len(f.bodyFree)-f.readAhead.bytes()) // TLS may have taken some bytes from the socket already
		f.lowWater.Await(fd, missing)                          // sets a socket option, and does not block
		return false
	}
	if f.bodyBytesRead == len(f.bodyFree) {
		f.lowWater.Reset(fd) // any byte wakes the reader again
	}
	return true
}
