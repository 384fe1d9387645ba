package commitlog

import (
	"errors"
	"io"
	"time"

	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file stores the state of a log's idempotent and transactional producers in snapshots, and rebuilds it from them and the
// batches. The snapshot "at" an offset has the state that results from all batches below that offset. mu is the mutex of the log.
// takeSnapshot writes a snapshot only above snapshots.coveredUpTo. That is the offset of the newest snapshot, or an offset at which
// the state is known without a file, such as the end of a cleanly stopped log without producers.

// load loads the producers' state when the log is opened. clean means that the last stop was clean. Such a stop
// leaves a snapshot if there are producers. So if there is no snapshot, the log need not be scanned.
func (p *Producers) load(clean bool) error {
	defer func() { p.count.Store(int32(p.state.Len())) }()
	offsets, err := p.snapshots.list()
	if err != nil {
		return err
	}
	end := p.offsets.end.Load()
	if clean && len(offsets) == 0 {
		p.state.Reset(end)
		p.snapshots.coveredUpTo = end
		return nil
	}
	// After a crash, the log's recovery runs before this method, and may have built the state already. An unbuilt state ends at 0.
	builtByRecovery := p.state.EndOffset() == end && end > 0
	if builtByRecovery {
		p.resetBlanks()
		p.updateFirstUnstable()
	} else if err := p.rebuild(end); err != nil {
		return err
	}
	if clean {
		return nil
	}
	return p.tryTakeSnapshot(end) // saves the next start from reading these batches again
}

// takeSnapshot writes the producers' state at offset, the end of the log, unless no snapshot is
// needed there. The next Sync makes it durable. Until then its checksum shows
// whether it can be used. The caller holds mu.
func (p *Producers) takeSnapshot(offset int64) error {
	if offset <= p.snapshots.coveredUpTo {
		return nil
	}
	return p.snapshots.write(offset, p.state.Encode())
}

// ensureSnapshotFile writes the snapshot at the base offset of a new segment, unless that file exists. Tiered storage needs the file
// even if the log has no producers, so this method writes it even where takeSnapshot would see no need.
func (p *Producers) ensureSnapshotFile(base int64) error {
	if base <= p.snapshots.coveredUpTo {
		missing, err := p.snapshots.isMissing(base)
		if err != nil {
			return err
		}
		if !missing {
			return nil
		}
	}
	return p.snapshots.write(base, p.state.Encode())
}

// tryTakeSnapshotIfMissing calls tryTakeSnapshot if the snapshot at a segment's base offset has no file. Recovery calls it when the
// state has reached that offset.
func (p *Producers) tryTakeSnapshotIfMissing(offset int64) error {
	missing, err := p.snapshots.isMissing(offset)
	if err != nil {
		return err
	}
	if !missing {
		return nil
	}
	return p.tryTakeSnapshot(offset)
}

// tryTakeSnapshot is like takeSnapshot, but a full disk is no error. It is for snapshots that only save time later.
func (p *Producers) tryTakeSnapshot(offset int64) error {
	err := p.takeSnapshot(offset)
	if vfs.IsNoSpace(err) {
		return nil
	}
	return err
}

// rebuild sets the producers' state to that at offset upTo. It uses the newest valid
// snapshot and the batches after it. Damaged snapshots are removed. The caller holds mu.
func (p *Producers) rebuild(upTo int64) error {
	from, err := p.loadSnapshot(upTo)
	if err != nil {
		return err
	}
	if err := p.replay(&p.state, from, upTo); err != nil {
		return err
	}
	p.resetBlanks()
	p.updateFirstUnstable()
	return nil
}

// loadSnapshot loads the newest snapshot at upTo or below and returns its offset. Without one
// it returns the base offset of the first segment.
func (p *Producers) loadSnapshot(upTo int64) (from int64, err error) {
	offsets, err := p.snapshots.list()
	if err != nil {
		return 0, err
	}
	first := p.snapshots.firstUsable() // an older snapshot is useless, because the log lacks the batches that follow it
	for i := len(offsets) - 1; i >= 0 && offsets[i] >= first; i-- {
		at := offsets[i]
		if at > upTo {
			continue
		}
		producers, err := p.snapshots.read(at)
		if err == nil {
			p.state.Load(producers, at, time.Now().UnixMilli())
			return at, nil
		}
		if !errors.Is(err, producerstate.ErrSnapshot) { // ErrSnapshot means that the content is damaged, so an older one is tried
			return 0, err
		}
		p.status.logger().Warn("removing an unusable producer snapshot", "offset", at, "err", err)
		if err := p.snapshots.drop(at); err != nil {
			return 0, err
		}
		if at == p.snapshots.coveredUpTo {
			p.snapshots.coveredUpTo = first // lets takeSnapshot write a replacement
		}
	}
	p.state.Reset(first)
	return first, nil
}

// replay adds the batches in [from, upTo) to a state. It reports damage, and goes on without those batches. The caller holds mu. If
// the batches are committed or in sealed segments, it can hold syncMu instead.
func (p *Producers) replay(state *producerstate.State, from, upTo int64) error {
	for _, s := range segmentsFrom(p.segments.list(), from) {
		if max(from, s.base) >= upTo {
			break
		}
		if err := p.replaySegment(s, state, from, upTo); err != nil {
			return err
		}
	}
	return nil
}

func (p *Producers) replaySegment(s *segment, state *producerstate.State, from, upTo int64) error {
	view, err := p.openView(s)
	if err != nil {
		return err
	}
	defer view.close()
	view.epochList = nil // the state does not depend on them, and during a recovery they are incomplete
	batches, err := view.verifyAt(from)
	if err != nil {
		return err
	}
	defer batches.release()
	for batches.offset < upTo {
		next, err := batches.nextFrom(from)
		switch {
		case errors.Is(err, io.EOF), err == nil && next.damage == nil && next.base >= upTo:
			return nil
		case err != nil:
			return err
		case next.damage != nil:
			next.damage.LeftOut = true
			_ = view.report(next.damage) // the repair builds the state again
		}
		if next.batch != nil && next.magic >= 2 {
			state.Append(next.batch)
		}
	}
	return nil
}
