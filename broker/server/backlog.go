package server

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/yield"
)

// A consumer that reads a backlog from the disk could take all that the disk and a processor give. Producers
// would then wait behind it. So while there are producers, such a consumer gets its responses in small pieces,
// and at a bounded rate. Records from tiered storage count as records from the disk.
const (
	// The pauses let one consumer's connection read between these numbers of bytes a second from the disk.
	minBacklogRate, maxBacklogRate = 384 << 20, 1280 << 20
	// maxExactPause is the longest pause of a connection that uses an exact timer. Nothing ends such a pause early.
	maxExactPause = 2 * time.Millisecond
	// backlogPiece is how many bytes are sent before other threads get their turn.
	backlogPiece = 128 << 10
	// A sender sleeps for lentPause after each lentPiece bytes from tiered storage.
	lentPiece = 128 << 10
	lentPause = 300 * time.Microsecond
	// producerTimeout is how long producers count as active after a request.
	producerTimeout = time.Second
)

// backlog finds the responses of a connection that have to give way to producers. One goroutine at a time uses it.
type backlog struct {
	produces     *keyStats // nil if the server has no route for Produce
	seen         int64     // the number of Produce requests at the last look, plus 1
	lastProduced time.Time // when that number was last found to have grown
}

// fromDisk returns the size of the file ranges that are not in the page cache, or 0 without active producers.
func (b *backlog) fromDisk(responses []*Response) (bytes int64) {
	for _, p := range responses {
		if len(p.files) == 0 || !b.producersActive() {
			continue
		}
		for i := range p.files {
			if f := &p.files[i]; !f.cached() {
				bytes += int64(f.Len)
			}
		}
	}
	return bytes
}

func (b *backlog) producersActive() bool {
	if b.produces == nil {
		return false
	}
	now, n := time.Now(), b.produces.of(false).count()+1
	if b.seen > 0 && n > b.seen {
		b.lastProduced = now
	}
	b.seen = n
	return now.Sub(b.lastProduced) < producerTimeout
}

// timeAtRate returns how long so many bytes take at a number of bytes a second.
func timeAtRate(bytes, rate int64) time.Duration {
	return time.Duration(bytes * int64(time.Second) / rate)
}

// backlogPause returns the pause after a response from the disk. It lasts as long as the sending took, so a busy
// machine gets more time for producers. A consumer that is slow anyway does not pause.
func backlogPause(bytes int64, took time.Duration) time.Duration {
	return max(min(took, timeAtRate(bytes, minBacklogRate)-took), 0)
}

// cached reports whether the whole range is in the page cache. It also does so if that is unknown.
func (r *Range) cached() bool {
	if _, remote := r.File.(Lender); remote {
		return false
	}
	file := r.osFile()
	return file == nil || inPageCache(file, r.Offset, r.Len)
}

// paceLent is called after n bytes from tiered storage were sent. It pauses often while there are producers. Downloads
// may keep the other processors busy, and Go looks for new requests only every 10 ms unless one is idle.
func (s *sender) paceLent(file Lender, n int) {
	if !s.fromDisk {
		return
	}
	s.work.Yield()
	if s.lent += int32(n); s.lent >= lentPiece {
		s.lent = 0
		file.GiveWay()
		yield.Pause(lentPause)
	}
}
