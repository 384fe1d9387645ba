package server

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// A consumer that reads a backlog could use up the disk and a processor, and producers would wait behind it. While producers
// are active, the server therefore sends such responses in small pieces and at a limited rate. Records from tiered storage are
// treated as a backlog too.
const (
	// A consumer's connection pauses after each response with a backlog, for about as long as the response took. The pause is shorter
	// if it would slow the consumer below minBacklogRate, and longer if the consumer would exceed maxBacklogRate. Both are in bytes
	// per second. On some systems, backlogRate lowers the maximum.
	minBacklogRate, maxBacklogRate = 384 << 20, 1280 << 20
	// backlogPiece is how many bytes are sent before the sender yields the processor to other threads.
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

// backlogPause returns the pause after a response from the disk. A consumer that is below minBacklogRate anyway does not pause.
func backlogPause(bytes int, took time.Duration) time.Duration {
	rule := pacing.Rule{MinRate: minBacklogRate, MaxRate: backlogRate()}
	return rule.PauseAfter(pacing.Work{Bytes: bytes, Took: took})
}

// cached reports whether the whole range is in the page cache. It returns true if the system cannot tell, and false for records
// from tiered storage.
func (r *Range) cached() bool {
	if _, fromTieredStorage := r.File.(Lender); fromTieredStorage {
		return false
	}
	file := r.osFile()
	return file == nil || inPageCache(file, r.Offset, r.Len)
}

// paceTiered is called after the sender has sent n bytes from tiered storage. If the response counts as a backlog, it
// makes short and frequent pauses, by the rule pacing.Transfer. The pauses leave this processor to producers,
// because downloads from tiered storage may keep the other processors busy.
func (s *sender) paceTiered(n int) {
	if s.isBacklog {
		s.work.Yield() // also between two pauses, let the threads run that wait for this processor
		// Sleep, if the next pause is due.
		s.pacer.GiveWay(context.Background(), s.producers, &pacing.Transfer, pacing.Work{Bytes: n})
	}
}
