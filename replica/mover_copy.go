package replica

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/storage"
)

const (
	// maxCopyBytes is the most bytes that the mover copies at a time.
	maxCopyBytes = 8 << 20
	// minCopyChunk is the fewest bytes that the mover copies at a time, however low the throttle is.
	minCopyChunk = 64 << 10
)

// copy copies the records that the log has at the call, and makes the future log durable.
func (m *mover) copy(ctx context.Context, move *storage.Move) error {
	syncs := backgroundSync{sync: move.Sync} // lets the disk write earlier chunks while later ones are copied
	copyErr := m.copyChunks(ctx, move, &syncs)
	syncErr := syncs.wait()
	if err := errors.Join(copyErr, syncErr); err != nil {
		return err
	}
	syncErr = move.Sync()
	saveErr := move.SaveOffsets()
	return errors.Join(syncErr, saveErr)
}

// copyChunks copies up to the end offset that the log has at the call. It obeys the throttle. Without a throttle, it
// pauses after every m.chunksPerPause chunks while producers are active, to leave the disk to them. A pause lasts about as long
// as one chunk took.
func (m *mover) copyChunks(ctx context.Context, move *storage.Move, syncs *backgroundSync) error {
	endAtCall := move.From().EndOffset()
	var pacer pacing.Pacer
	rule := copyRule(chunkBytes, m.chunksPerPause)
	rule.MinPause = time.Millisecond // a chunk from the page cache takes less, but the disk still has to write it
	for ctx.Err() == nil {
		pauseForProducers := !m.rate.Limited() && m.shared.producers.Active()
		most := int64(maxCopyBytes)
		if pauseForProducers {
			most = chunkBytes
		}
		size, wait := m.rate.Next(time.Now(), minCopyChunk, most) // the throttle allows size bytes now, or demands a wait
		if wait > 0 {
			if !move.Active() { // do not keep waiting for a move that was cancelled
				break
			}
			async.Sleep(ctx, wait)
			continue
		}
		begun := time.Now()
		endBefore := move.EndOffset() // of the future log
		lagBefore := move.Lag()
		n, caughtUp, err := move.Next(int32(size)) // copies one chunk, of n bytes
		if err != nil {
			return err
		}
		m.rate.Record(n, time.Now())
		if err := syncs.add(n); err != nil {
			return err
		}
		reachedEndAtCall := n > 0 && move.EndOffset() >= endAtCall // this ends the loop even if the log keeps growing
		if caughtUp || reachedEndAtCall {
			break
		}
		if pauseForProducers {
			// The pacer skips the pause if records arrive so fast that the future log might never catch up.
			copied := move.EndOffset() - endBefore
			arrived := copied + move.Lag() - lagBefore // the records that were appended to the original meanwhile
			work := pacing.Work{Bytes: n, Took: time.Since(begun), Copied: copied, Arrived: arrived}
			pacer.GiveWay(ctx, m.shared.producers, rule, work)
		}
	}
	return nil
}
