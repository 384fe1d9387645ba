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
	// maxMoveChunk is the most bytes that the mover copies at a time.
	maxMoveChunk = 8 << 20
	// minMoveChunk is the fewest bytes that the mover copies at a time, however low the throttle is.
	minMoveChunk = 64 << 10
)

// transfer copies the records that the log has at the call, and makes the future log durable.
func (m *mover) transfer(ctx context.Context, move *storage.Move) error {
	syncs := backgroundSync{sync: move.Sync} // lets the disk write earlier chunks while later ones are copied
	transferErr := m.transferChunks(ctx, move, &syncs)
	syncErr := syncs.wait()
	if err := errors.Join(transferErr, syncErr); err != nil {
		return err
	}
	syncErr = move.Sync()
	saveErr := move.SaveOffsets()
	return errors.Join(syncErr, saveErr)
}

// transferChunks copies up to the end offset that the log has at the call. It obeys the throttle. Without a throttle, it
// pauses after every m.chunksPerPause chunks while producers are active, to leave the disk to them. A pause lasts about as long
// as one chunk took.
func (m *mover) transferChunks(ctx context.Context, move *storage.Move, syncs *backgroundSync) error {
	endAtCall := move.From().EndOffset()
	var pacer pacing.Pacer
	rule := transferRule(chunkBytes, m.chunksPerPause)
	rule.MinPause = time.Millisecond // a chunk from the page cache takes less, but the disk still has to write it
	for ctx.Err() == nil {
		pauseForProducers := !m.rate.Limited() && m.shared.producers.Active()
		most := int64(maxMoveChunk)
		if pauseForProducers {
			most = chunkBytes
		}
		size, wait := m.rate.Next(time.Now(), minMoveChunk, most) // the throttle allows size bytes now, or demands a wait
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
			transferred := move.EndOffset() - endBefore
			arrived := transferred + move.Lag() - lagBefore // the records that were appended to the original meanwhile
			work := pacing.Work{Bytes: n, Took: time.Since(begun), Transferred: transferred, Arrived: arrived}
			pacer.GiveWay(ctx, m.shared.producers, rule, work)
		}
	}
	return nil
}
