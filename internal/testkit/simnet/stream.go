package simnet

import (
	"bytes"
	"math/rand/v2"
	"time"
)

// stream is one direction of a connection. The network's mutex guards it.
//
// A stream runs over a link, which is one direction between two hosts. A link has two kinds of faults:
//   - While it is cut, packets that had not arrived by link.cutAt are held up. Nobody gets an error.
//   - It may tear a connection: some of the bytes on their way are lost, and the reader gets a reset.
type stream struct {
	link    *link
	rnd     *rand.Rand
	changed chan struct{} // closed when the reader must look again

	fromDialer bool // the writer is the end that dialed

	queue   []packet  // the unread packets, whether they have arrived or not
	last    time.Time // the arrival time of the last packet
	ended   bool      // the last packet in the queue is the end of the stream
	closed  bool      // the reader has closed the connection
	refused bool      // the reader's host lost power and does not know the connection any more
}

// packet is bytes, or the end of the stream.
type packet struct {
	data []byte
	err  error     // not nil for the end: io.EOF, or errReset
	at   time.Time // time of arrival
}

func newStream(l *link, rnd *rand.Rand) *stream {
	s := &stream{link: l, rnd: rnd, changed: make(chan struct{})}
	l.streams[s] = true
	return s
}

func (s *stream) signal() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// put sends bytes or the end of the stream. They arrive after everything that was sent before.
func (s *stream) put(data []byte, err error) {
	if s.ended || s.closed {
		return
	}
	at := time.Now().Add(s.link.delay(s.rnd))
	if s.link.cut && at.Equal(s.link.cutAt) { // on a link without delay, the packet would count as arrived before the cut
		at = at.Add(time.Nanosecond)
	}
	if at.Before(s.last) {
		at = s.last
	}
	s.last = at
	s.ended = err != nil
	s.queue = append(s.queue, packet{data: bytes.Clone(data), err: err, at: at})
	s.signal()
}

// send sends the bytes of one Write. With the probability link.Tears, only a random prefix arrives, and
// both directions break. back is the other direction.
func (s *stream) send(b []byte, back *stream) {
	switch {
	case s.refused:
		back.put(nil, errReset)
	case s.link.Tears > 0 && s.rnd.Float64() < s.link.Tears:
		s.put(b[:s.rnd.IntN(len(b)+1)], nil)
		s.put(nil, errReset)
		back.tear()
	default:
		s.put(b, nil)
	}
}

// take reads the bytes that have arrived into b. If there are none, due is the arrival time of the
// next packet. due is zero if no packet is on its way, or if the link is cut. The end of the stream is
// returned as an error, but only by a call that reads no bytes.
func (s *stream) take(b []byte, now time.Time) (n int, due time.Time, err error) {
	for len(s.queue) > 0 && n < len(b) {
		p := &s.queue[0]
		if !s.arrived(p, now) {
			if n == 0 && !s.link.cut {
				due = p.at
			}
			return n, due, nil
		}
		if p.err != nil {
			if n == 0 {
				err = p.err // the packet stays, so later reads return the same error
			}
			return n, due, err
		}
		k := copy(b[n:], p.data)
		n += k
		p.data = p.data[k:]
		if len(p.data) == 0 {
			s.queue = s.queue[1:]
		}
	}
	return n, due, nil
}

func (s *stream) arrived(p *packet, now time.Time) bool {
	heldUpByCut := s.link.cut && p.at.After(s.link.cutAt)
	return !p.at.After(now) && !heldUpByCut
}

// over reports whether the end of the stream has arrived.
func (s *stream) over(now time.Time) bool {
	return s.ended && s.arrived(&s.queue[len(s.queue)-1], now)
}

// close ends the reader's side. Bytes that arrive later are lost.
func (s *stream) close() {
	s.closed = true
	if !s.ended { // an ended stream keeps its queue, because the method over needs the last packet
		s.queue = nil
	}
	delete(s.link.streams, s)
	s.signal()
}

// refuse is called when the reader's host is back after a power loss. The host responds with a reset to
// the bytes that are in the queue, and to those that are sent later. back is the other direction.
func (s *stream) refuse(back *stream) {
	s.refused = true
	if len(s.queue) > 0 {
		back.put(nil, errReset)
	}
	s.close()
}

// tear breaks the stream. A random part of the bytes on their way still arrives, and then a reset.
func (s *stream) tear() {
	now := time.Now()
	arrived := 0 // the number of packets at the front of the queue that have arrived
	pending := 0 // the number of bytes that are still on their way
	for i := range s.queue {
		if s.arrived(&s.queue[i], now) {
			arrived = i + 1
		} else {
			pending += len(s.queue[i].data)
		}
	}
	if s.ended && arrived == len(s.queue) { // the end has already arrived, so nothing is left to break
		return
	}
	keep := s.rnd.IntN(pending + 1)
	kept := s.queue[:arrived:arrived]
	for _, p := range s.queue[arrived:] {
		if k := min(keep, len(p.data)); k > 0 {
			p.data = p.data[:k]
			kept = append(kept, p)
			keep -= k
		}
	}
	s.queue = kept
	s.ended = false // an end that was still on its way is dropped, and the reset replaces it
	s.put(nil, errReset)
}

// Resend is the longest time from the end of a cut until the packets that it has held up are sent again.
const Resend = 500 * time.Millisecond

// sendAgain is called when a cut ends. The packets that the cut has held up arrive after a random time, as
// after a retransmission by TCP.
func (s *stream) sendAgain() {
	earliest := time.Now().Add(s.link.delay(s.rnd) + time.Duration(s.rnd.Int64N(int64(Resend))))
	for i := range s.queue {
		p := &s.queue[i]
		heldUp := p.at.After(s.link.cutAt)
		if heldUp && p.at.Before(earliest) {
			p.at = earliest
		}
	}
	if s.last.Before(earliest) { // later packets must not overtake these
		s.last = earliest
	}
	s.signal()
}
