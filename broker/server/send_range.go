package server

import (
	"fmt"
	"io"
	"os"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
)

// This file sends a Range: a part of a file inside a response, such as the records of a fetch. Without TLS there are three ways: the
// kernel sends a file on disk (sendFile), a file in memory lends its bytes (sendLent), or the bytes are copied (copyRange).

// writeRange sends a file range, with sendfile if possible. more says that further bytes follow at once.
func (s *sender) writeRange(r *Range, more bool) error {
	if s.tls != nil {
		return s.encryptRange(r, more)
	}
	hasSendfile := nowait.Supported && s.raw != nil // it needs the system's support, and a TCP socket
	if hasSendfile {
		if file := r.osFile(); file != nil {
			return s.sendFile(file, r.Offset, r.Len)
		}
		if file, ok := r.File.(Lender); ok {
			return s.sendLent(file, r.Offset, r.Len)
		}
	}
	return s.copyRange(r)
}

// osFile returns the *os.File behind the range, or nil if there is none.
func (r *Range) osFile() *os.File {
	if file, ok := r.File.(interface{ OSFile() *os.File }); ok {
		return file.OSFile()
	}
	return nil
}

// Lender is a file in memory that lends its bytes, so that they can be sent without a copy. It has records from tiered
// storage.
type Lender interface {
	// Lend calls use with between 1 and n bytes from a position. use must not block.
	Lend(position int64, n int, use func([]byte)) error
}

// sendLent sends n bytes of a Lender. It must not wait for the client while it holds lent bytes. So if the socket is full, it
// copies the next few bytes, gives the lent ones back, and sends the copy with a blocking write.
func (s *sender) sendLent(file Lender, position int64, n int) error {
	spare := s.pool.get(chunkSize) // for the copy
	defer s.pool.put(spare)
	// Each call of Lend below runs the callback use, which sets these three variables.
	var sent, copied int
	var sendErr error
	use := func(lent []byte) {
		sent, sendErr = s.sendRawNow(lent) // as many bytes as the socket takes without waiting
		copied = copy(spare.b, lent[sent:])
	}
	for done := 0; done < n && sendErr == nil; {
		if err := file.Lend(position+int64(done), n-done, use); err != nil {
			return truncated(n, done, err)
		}
		if sendErr == nil {
			sendErr = s.send(spare.b[:copied], false)
		}
		s.paceTiered(sent + copied) // pauses while producers are active
		done += sent + copied
	}
	return sendErr
}

// copyRange reads a file range into memory and sends it.
func (s *sender) copyRange(r *Range) error {
	const pieceBytes = sendfileThreshold // a larger range is sent in pieces
	b := s.pool.get(min(r.Len, pieceBytes))
	defer s.pool.put(b)
	for done := 0; done < r.Len; {
		piece := b.b[:min(len(b.b), r.Len-done)]
		n, err := r.File.ReadAt(piece, r.Offset+int64(done))
		if n < len(piece) {
			return truncated(r.Len, done+n, err)
		}
		if err := s.send(piece, false); err != nil {
			return err
		}
		done += len(piece)
	}
	return nil
}

// truncated returns the error for a file that became shorter while it was sent. The connection must
// be closed, because the size of the response has been sent already.
func truncated(want, got int, err error) error {
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("a part of the response ended after %d of %d bytes: %w", got, want, err)
}
