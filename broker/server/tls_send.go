package server

// With TLS, sending has two steps. First, s.tls.encrypt turns bytes into TLS records, and collects these in a buffer. s.tls.room says
// how many more bytes fit into the buffer. Second, flush takes the buffer over as s.encrypted, and writes it to the socket.
// s.unsent is the part of s.encrypted that is not written yet.

// flush sends the encrypted records. If wait is false, it sends only as much as the socket takes at once. all reports
// whether everything was sent.
func (s *sender) flush(wait bool) (all bool, err error) {
	for {
		if s.encrypted == nil {
			var length int
			s.encrypted, length = s.tls.take()
			if s.encrypted == nil {
				return true, nil
			}
			s.unsent = s.encrypted.b[:length]
		}
		switch {
		case s.raw == nil: // not a TCP socket, so only a blocking write is possible
			_, err = s.conn.Write(s.unsent)
			s.unsent = nil
			s.touch()
		case wait:
			const moreFollows = false
			err = s.sendRaw(s.unsent, moreFollows)
			s.unsent = nil
		default:
			var n int
			n, err = s.sendRawNow(s.unsent)
			s.unsent = s.unsent[n:]
		}
		if err != nil {
			return false, err
		}
		if len(s.unsent) > 0 {
			return false, nil // the socket is full; the next call continues with s.unsent
		}
		s.tls.release(s.encrypted)
		s.encrypted = nil
	}
}

// sendEncrypted encrypts b and sends it. If more is true, further bytes follow at once, and the last encrypted bytes may
// be kept back until then.
func (s *sender) sendEncrypted(b []byte, more bool) error {
	for {
		n := min(len(b), s.tls.room())
		if err := s.tls.encrypt(b[:n]); err != nil {
			return err
		}
		b = b[n:]
		if len(b) == 0 && more {
			return nil
		}
		const wait = true
		if _, err := s.flush(wait); err != nil {
			return err
		}
		if len(b) == 0 {
			return nil
		}
	}
}

// encryptRange reads a file range in large pieces and sends it encrypted. Each piece is read into a buffer from a pool. That buffer
// goes back before the flush, so a slow client holds no memory besides the encrypted bytes. more is as for sendEncrypted.
func (s *sender) encryptRange(f *Range, more bool) error {
	for done := 0; done < f.Len; {
		size := min(f.Len-done, s.tls.room())
		if size == 0 { // the buffer of encrypted records is full
			const wait = true
			if _, err := s.flush(wait); err != nil {
				return err
			}
			continue
		}
		size = s.nextPiece(size) // smaller if the consumer reads old records from the disk, so that producers are not delayed
		b := s.pool.get(size)
		n, err := f.File.ReadAt(b.b[:size], f.Offset+int64(done))
		if n < size {
			err = truncated(f.Len, done+n, err)
		} else {
			err = s.tls.encrypt(b.b[:size])
		}
		s.pool.put(b)
		if err != nil {
			return err
		}
		done += size
		if _, fromTieredStorage := f.File.(Lender); fromTieredStorage {
			// Downloads from tiered storage may keep the other processors busy. Short pauses leave this processor to the producers.
			s.paceTiered(size)
		}
	}
	return s.sendEncrypted(nil, more) // flushes the rest, unless more follows
}
