package server

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// A consumer that reads a backlog from the disk could take all that the disk and a processor give. Producers
// would then wait behind it. So while there are producers, such a consumer gets its responses in small pieces,
// and at a bounded rate. Records from tiered storage count as records from the disk.
const (
	// The pauses let one consumer's connection read between these numbers of bytes a second from the disk.
	minBacklogRate, maxBacklogRate = 384 << 20, 1280 << 20
	// backlogPiece is how many bytes are sent before other threads get their turn.
	backlogPiece = 128 << 10
)

// backlogBytes returns the size of the file ranges that are not in the page cache, or 0 without active producers.
func (s *sender) backlogBytes(responses []*Response) (bytes int) {
	for _, p := range responses {
		if len(p.files) == 0 || !s.producers.Active() {
			continue
		}
		for i := range p.files {
			if f := &p.files[i]; !f.cached() {
				bytes += f.Len
			}
		}
	}
	return bytes
}

// backlogPause returns the pause after a response from the disk. A consumer that is slow anyway does not pause.
func backlogPause(bytes int, took time.Duration) time.Duration {
	rule := pacing.Rule{MinRate: minBacklogRate, MaxRate: backlogRate()}
	return rule.PauseAfter(pacing.Work{Bytes: bytes, Took: took})
}

// cached reports whether the whole range is in the page cache. It also does so if that is unknown.
func (r *Range) cached() bool {
	if _, remote := r.File.(Lender); remote {
		return false
	}
	file := r.osFile()
	return file == nil || inPageCache(file, r.Offset, r.Len)
}

// paceLent is called after n bytes from tiered storage were sent. It pauses often, because downloads may keep the other
// processors busy.
func (s *sender) paceLent(n int) {
	if s.fromDisk {
		s.work.Yield()
		s.pacer.GiveWay(context.Background(), s.producers, &pacing.Transfer, pacing.Work{Bytes: n})
	}
}
