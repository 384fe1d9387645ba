package commitlog

import (
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// recoveryBuffer is how much of a segment is read at once, unless a batch is larger.
const recoveryBuffer = 1 << 20

// recoverSegment checks the batches of a segment, beginning at the offset checkFrom. It truncates a damaged end, and
// updates the indexes. It moves the log's end offset to the segment's end, and updates the producers' state. limit is the base offset
// of the next segment, or math.MaxInt64.
func (rc *recovery) recoverSegment(s *segment, checkFrom, limit int64) (truncated bool, err error) {
	rc.dir.changed = true
	if rc.logIsUnused {
		s.recoverEmpty()
		return false, nil
	}
	// rc.resume sets the indexes and the log's end offset back to checkFrom, and returns the position of that offset in the file. If
	// it cannot use the indexes, it empties them and returns 0.
	startPosition, err := rc.resume(s, checkFrom)
	if err != nil {
		return false, err
	}
	// Bring the producers' state to the same offset. At offset 0 it is always rebuilt, because a state that was never loaded
	// reports that offset too.
	if at := rc.offsets.end.Load(); rc.producers.state.EndOffset() != at || at == 0 {
		if err := rc.producers.rebuild(at); err != nil {
			return false, err
		}
	}
	truncated, err = rc.replayAndTruncate(s, startPosition, limit)
	if err != nil {
		return false, err
	}
	if indexesWereEmptied := startPosition == 0; indexesWereEmptied {
		return truncated, rc.finishIndexRebuild(s)
	}
	return truncated, s.seal()
}

// recoverEmpty recovers a segment without batches, and opens no file. It empties the indexes, in which a power loss may have
// left entries.
func (s *segment) recoverEmpty() {
	s.synced = false
	s.setMaxTimestamp(timestampOffset{record.NoTimestamp, s.base})
	s.indexes().offsets.resetLater()
	s.indexes().times.resetLater()
}

// replayAndTruncate replays the batches from a position on, and truncates the file where they end.
func (rc *recovery) replayAndTruncate(s *segment, startPosition, limit int64) (truncated bool, err error) {
	view, err := rc.openView(s)
	if err != nil {
		return false, err
	}
	defer view.close()
	view.limit = limit
	view.sealed = true // no append runs, so all bytes count
	end, err := rc.replay(&view, startPosition)
	if err != nil || end.damage == nil {
		return false, err
	}
	if err := rc.noteLostEnd(&view, end); err != nil {
		return false, err
	}
	rc.status.logger().Warn("truncating the damaged end of a log", "file", s.file.path(),
		"offset", rc.offsets.end.Load(), "position", end.position, "bytes", view.size-end.position, "reason", end.damage.Reason)
	// Make it durable, or the damaged part could reappear behind new data.
	truncateErr := s.file.truncate(end.position)
	syncErr := s.file.sync()
	if err := errors.Join(truncateErr, syncErr); err != nil {
		return false, err
	}
	s.size.Store(end.position)
	return true, nil
}

// replay reads a segment from a position on, and repeats what the append of its batches did. It returns the damaged piece at which
// the segment must end, or the zero value.
//
// A crash explains only damage in the records that were not durable. Other damage stays in the segment until its repair, if intact
// records follow it.
func (rc *recovery) replay(v *view, startPosition int64) (end piece, err error) {
	batches := v.verifyFrom(startPosition, rc.offsets.end.Load())
	defer batches.release()
	batches.in.chunk = recoveryBuffer
	batches.recovers = true
	batches.following = rc.following
	batches.searchBelow = rc.durableBelow()
	for {
		if err := rc.stopSearchAtPreallocated(batches); err != nil {
			return piece{}, err
		}
		p, err := batches.next()
		switch {
		case errors.Is(err, io.EOF):
			return piece{}, nil
		case err != nil:
			return piece{}, err
		case p.batch == nil && (p.damage.To > batches.searchBelow || p.damage.To == math.MaxInt64 || p.damage.From == v.limit):
			return p, nil
		case p.batch == nil:
			p.damage.LeftOut = true
			rc.offsets.end.Store(p.damage.To)
			v.segment.indexAfterDamage()
		default:
			if d, err := rc.checkLastBatch(batches, p.header); d != nil || err != nil {
				p.damage = d
				return p, err
			}
			if err := rc.updateRecoveredState(v.segment, p); err != nil {
				return piece{}, err
			}
		}
		if err := v.reportIfAny(p.damage, nil); err != nil {
			return piece{}, err
		}
	}
}

// durableBelow returns the offset below which the last stop cannot have changed the records.
func (rc *recovery) durableBelow() int64 {
	if rc.options.lostNothing() {
		return math.MaxInt64
	}
	// The recovery point can be far behind, because it also needs the indexes. Only a durable topic stores no high watermark beyond its
	// durable records.
	if rc.options.WasDurable {
		return max(rc.options.RecoveryPoint, rc.journaled.syncedBelow(rc.options.HighWatermark))
	}
	return rc.options.RecoveryPoint
}

// stopSearchAtPreallocated spares the verifier the search through the zeros at the end of a preallocated segment.
func (rc *recovery) stopSearchAtPreallocated(batches *verifier) error {
	if !rc.options.Config.Preallocate || batches.offset < max(rc.options.RecoveryPoint, rc.options.HighWatermark) {
		return nil
	}
	_, hasHeader, err := batches.peek()
	if !hasHeader {
		batches.searchBelow = min(batches.searchBelow, batches.offset)
	}
	return err
}

// checkLastBatch returns damage if h is the last batch of its segment, and nothing confirms the hole before it. No later batch would
// reveal a wrong base offset, and the log would seem to have records that it lacks.
func (rc *recovery) checkLastBatch(batches *verifier, h header) (*damage, error) {
	due := rc.offsets.end.Load()
	if !h.followsHole(due) || rc.confirmsLastBatch(h, due) {
		return nil, nil
	}
	if _, hasAfter, err := batches.peek(); hasAfter || err != nil {
		return nil, err
	}
	if holesBelow, err := rc.dir.holesBelow(); h.base < holesBelow || err != nil {
		return nil, err
	}
	d := batches.contradict(h, "the last batch has the offsets %d to %d, and %d is due", h.base, h.last, due)
	d.From = due
	d.To = due + h.nextOffset() - h.base
	return d, nil
}

// confirmsLastBatch reports whether the checkpoints or the next segment explain a batch that begins after the offset due.
//
// A power failure can take the batches up to the high watermark, or up to the next segment. A wrong base offset may then let h end
// exactly there. So these two offsets count only if the records below them have survived.
func (rc *recovery) confirmsLastBatch(h header, due int64) bool {
	o := &rc.options
	if h.nextOffset() == o.RecoveryPoint || h.base <= o.CleanedOffset {
		return true
	}
	if rc.following == nil {
		return h.nextOffset() == o.HighWatermark && o.lostNothing()
	}
	return rc.following.base <= rc.durableBelow() || !rc.hasGapBefore(rc.following, due)
}

// noteLostEnd is called before a segment is truncated at a damaged piece. If the last stop does not explain the damage, the replica may
// have acknowledged these records. Their bytes are then set aside, and Log.LostBelow reports the loss.
func (rc *recovery) noteLostEnd(v *view, end piece) error {
	d := end.damage
	if d.From == v.limit { // the bytes follow the segment's last offset
		return nil
	}
	if rc.journaled.reach(d.From) >= max(d.From+1, rc.options.RecoveryPoint, rc.options.HighWatermark) { // the replay restores them
		return nil
	}
	if d.From >= rc.durableBelow() && d.Kind != contradiction {
		return rc.saveCommittedAfter(v, end)
	}
	if isTorn, err := v.isUnfinishedWrite(end.position); isTorn && d.From >= rc.options.RecoveryPoint || err != nil {
		return err
	}
	lost := offsetRange{d.From, max(d.From+1, rc.options.RecoveryPoint, rc.options.HighWatermark)}
	if d.Kind == contradiction {
		lost.to = d.To
	}
	if rc.options.Aside != nil {
		if err := v.copyDamagedAside(rc.options.Aside, lost, end.position, v.size); err != nil {
			return err
		}
	}
	rc.offsets.lostBelow.Store(lost.to)
	d.To = lost.to
	d.Found = time.Now()
	rc.reportEnded(*d, replicastatus.DamageRemoved, "the log is truncated before its damaged end, and copies the rest from other replicas")
	return nil
}

// saveCommittedAfter sets the rest of a segment aside, if intact batches with committed records follow damage that a power failure
// explains. The log cannot keep them, because all replicas may lack the records in between.
func (rc *recovery) saveCommittedAfter(v *view, end piece) error {
	lost := offsetRange{end.damage.From, rc.options.HighWatermark}
	if lost.from >= lost.to || rc.options.Aside == nil || rc.options.Config.Preallocate {
		return nil
	}
	batches := v.verifyFrom(end.position, lost.from)
	defer batches.release()
	if intact, found, err := batches.findIntactAfter(end.position); !found || intact.base >= lost.to {
		return err
	}
	return v.copyDamagedAside(rc.options.Aside, lost, end.position, v.size)
}

// isUnfinishedWrite reports whether the bytes from a position on are what a killed process leaves: the beginning of a batch, or
// the zeros of a preallocated file.
func (v *view) isUnfinishedWrite(position int64) (bool, error) {
	head := make([]byte, min(longestHeader, v.size-position))
	if err := readPadded(v.file, head, position); err != nil {
		return false, err
	}
	h, complete, parseErr := parseHeader(head)
	switch {
	case v.cfg.Load().Preallocate, !complete:
		return true, nil
	case parseErr != nil || position+h.size <= v.size:
		return false, nil
	}
	// The batch reaches past the file. If the checksum fits the bytes that are there, only its length is wrong.
	err := checkCRCInFile(v.file, position, v.size-position)
	return err != nil, unlessBadBatch(err)
}

// checkOffsets returns an error if the offsets of a batch are not above the previous batch's last offset, or are too far from the
// segment's base offset for its indexes.
func checkOffsets(base, last int64, h header) error {
	if h.base <= last || !fits(base, h.last) {
		return fmt.Errorf("offsets %d to %d after %d: %w", h.base, h.last, last, kerr.CorruptMessage)
	}
	return nil
}

// updateRecoveredState adds a batch with the right checksum to the indexes, the leader epochs and the producers' state.
func (rc *recovery) updateRecoveredState(s *segment, p piece) error {
	if err := s.addToIndexes(p.header, rc.offsets.end.Load(), rc.options.Config.IndexIntervalBytes); err != nil {
		return err
	}
	rc.offsets.end.Store(p.nextOffset())
	if p.magic < 2 {
		return nil
	}
	if p.damage == nil {
		if err := rc.metadata.assignAndSaveEpoch(p.epoch, p.base); err != nil {
			return err
		}
	}
	if ended := rc.producers.state.Append(p.batch); ended != nil && ended.Aborted {
		return s.indexes().txns.addCompleted(ended)
	}
	return nil
}
