package server

import (
	"net"
)

// This file writes responses to a connection. A Response consists of the bytes in Buf, and of file ranges, such as the records
// of a fetch. Each range is inserted at its position "at" in Buf. The last argument of sender.send, "more", says that further
// bytes follow at once, so that the kernel does not send a small packet.

// writeAll sends responses in order. It first fills in the size field of each.
func (s *sender) writeAll(responses []*Response) error {
	for i := 0; i < len(responses); {
		if err := responses[i].fillSizeField(); err != nil {
			return err
		}
		if len(responses[i].files) > 0 {
			if err := s.writeWithFiles(responses[i]); err != nil {
				return err
			}
			i++
			continue
		}
		// Write all successive responses without file ranges at once.
		j := i + 1
		for j < len(responses) && len(responses[j].files) == 0 {
			if err := responses[j].fillSizeField(); err != nil {
				return err
			}
			j++
		}
		if err := s.writeBytes(responses[i:j]); err != nil {
			return err
		}
		i = j
	}
	return nil
}

// writeBytes sends responses that have no file ranges. It skips the bytes that an earlier write has sent (Response.sent).
func (s *sender) writeBytes(responses []*Response) error {
	if len(responses) == 1 {
		return s.send(responses[0].Buf[responses[0].sent:], false)
	}
	if s.tls != nil {
		for i, response := range responses {
			more := i < len(responses)-1
			if err := s.send(response.Buf[response.sent:], more); err != nil {
				return err
			}
		}
		return nil
	}
	defer s.touch()
	vectors := make(net.Buffers, len(responses))
	for i, response := range responses {
		vectors[i] = response.Buf[response.sent:]
	}
	_, err := vectors.WriteTo(s.conn) // one writev on a TCP socket
	return err
}

// writeWithFiles sends a response whose bytes alternate with file ranges. No earlier write has sent a part of such a response.
func (s *sender) writeWithFiles(response *Response) error {
	next := 0 // the index of the first byte of Buf that is not sent yet
	if response.files[len(response.files)-1].at < len(response.Buf) {
		// Some bytes of Buf follow the last range. They should share a packet with the end of that range. So "cork" the socket:
		// the kernel then sends only full packets, until the socket is uncorked.
		s.corkSocket()
		defer s.uncorkSocket()
	}
	for i, r := range response.files {
		if err := s.send(response.Buf[next:r.at], true); err != nil {
			return err
		}
		next = r.at
		more := i < len(response.files)-1 || next < len(response.Buf)
		if err := s.writeRange(&r.Range, more); err != nil {
			return err
		}
		response.files[i].release() // release it early, because a download from tiered storage may be waiting for this memory
	}
	return s.send(response.Buf[next:], false)
}
