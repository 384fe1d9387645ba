package server

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// This file fills the chunk of a frameReader. f.chunk.b[f.r:f.w] has been read from the socket, and is not consumed yet.
//
// The reader goroutine of an idle connection may end, to save memory. That takes three steps:
//
//  1. The server interrupts the goroutine's wait for bytes.
//  2. awaitSocket sets f.returnWhenIdle, and tries to read again.
//  3. If no byte of a new frame has arrived, tryReadChunk reports errIdle, and the caller of the frameReader ends the goroutine.

// wideChunkSize is the size of the larger chunk for connections whose frames are a little too large for chunkSize.
const wideChunkSize = 32 << 10

// bufferAtLeast reads until chunk[r:r+n] is available. n is at most the size of the chunk.
func (f *frameReader) bufferAtLeast(n int) error {
	for f.w-f.r < n {
		if f.chunk != nil && f.r+n > len(f.chunk.b) { // make room: move the unconsumed bytes to the front
			f.w = copy(f.chunk.b, f.chunk.b[f.r:f.w])
			f.r = 0
		}
		if err := f.fillChunk(); err != nil {
			if err == io.EOF && f.w > f.r {
				return io.ErrUnexpectedEOF
			}
			return err
		}
	}
	return nil
}

// fillChunk reads at least one byte into chunk[w:].
func (f *frameReader) fillChunk() error {
	if f.raw != nil {
		f.readErr = nil
		if err := f.awaitSocket(f.chunkCallback); err != nil {
			return err
		}
		if f.readErr != nil {
			return f.readErr
		}
	} else {
		f.takeChunk()
		n, err := f.conn.Read(f.chunk.b[f.w:])
		f.w += n
		if n == 0 && err != nil {
			return err
		}
	}
	f.touch()
	return nil
}

// awaitSocket runs callback whenever the socket may be readable, until callback returns true. The server can interrupt the wait with
// a read deadline, for two reasons. If the connection has to end, awaitSocket returns the error. If the connection has only been
// idle for long, awaitSocket sets f.returnWhenIdle, and runs callback again.
func (f *frameReader) awaitSocket(callback func(fd uintptr) bool) error {
	for {
		err := f.raw.Read(callback)
		if err == nil {
			return nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		staysOpen := f.resumeReading() // clears the deadline, unless the connection has to end
		if !staysOpen {
			return err
		}
		f.returnWhenIdle = true
	}
}

// tryReadChunk reads the bytes that have arrived into the chunk. It returns false if its caller has to wait for bytes. Otherwise it
// has either read some, or set f.readErr.
func (f *frameReader) tryReadChunk(fd uintptr) (done bool) {
	defer f.transfer.end(f.transfer.begin()) // the time counts for the client's quota
	f.takeChunk()
	n, err := f.readNow(fd, f.chunk.b[f.w:])
	switch {
	case err == syscall.EAGAIN:
		reportIdle := f.returnWhenIdle && f.betweenFrames
		if !reportIdle { // the usual case: wait for bytes, without holding an empty chunk meanwhile
			f.dropChunk()
			return false
		}
		f.returnWhenIdle = false
		f.readErr = errIdle
	case err != nil:
		f.readErr = err
	case n == 0:
		f.readErr = io.EOF
	default:
		f.w += n
		return true
	}
	f.dropChunk()
	return true
}

// takeChunk takes a chunk from the pool, unless the reader has one.
func (f *frameReader) takeChunk() {
	if f.chunk != nil {
		return
	}
	size := chunkSize
	// A connection whose frames fit a wide chunk, but not a normal one, gets a wide chunk. Then a frame takes one read,
	// and is not copied.
	wantsWide := sizeFieldBytes+f.largestSoFar > chunkSize && sizeFieldBytes+f.largestSoFar <= wideChunkSize
	mayHaveWide := f.raw != nil && f.wideChunkBudget != nil
	if wantsWide && mayHaveWide && f.wideChunkBudget.TryAcquire(wideChunkSize-chunkSize) {
		size = wideChunkSize
		f.chunkExtraBytes = wideChunkSize - chunkSize
	}
	f.chunk = f.pool.get(size)
	// A pooled buffer can be larger than size, so cut it. readLarge copies the chunk's bytes into a buffer that is only
	// guaranteed to hold as much as a wide chunk.
	f.chunk.b = f.chunk.b[:size]
	f.r = 0
	f.w = 0
}

// dropChunk returns the chunk to the pool if all the bytes that were read into it have been consumed.
func (f *frameReader) dropChunk() {
	if f.chunk != nil && f.r == f.w {
		f.pool.put(f.chunk)
		f.chunk = nil
		f.r = 0
		f.w = 0
		if f.chunkExtraBytes > 0 {
			f.wideChunkBudget.Release(f.chunkExtraBytes)
			f.chunkExtraBytes = 0
		}
	}
}
