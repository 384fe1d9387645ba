package storage

import (
	"iter"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

func (t *logTable) moveOf(tp protocol.TopicPartition) *Move {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.moves[tp]
}

func (t *logTable) allMoves() []*Move {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.moves))
}

func (t *logTable) addMove(m *Move) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.moves[m.to.tp] = m
}

func (t *logTable) removeMove(m *Move) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.moves, m.to.tp)
}

// switchLogs ends a move. Its future log becomes the log of the partition.
func (t *logTable) switchLogs(m *Move) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.moves, m.to.tp)
	t.removeLocked(m.from)
	t.addLocked(m.to)
}

// endMovesOf ends the moves to and from the failed directory d. It returns the future logs that were in d. The caller holds mu.
func (t *logTable) endMovesOf(d *directory) (gone []*partitionLog) {
	for tp, m := range t.moves {
		if m.to.dir == d {
			gone = append(gone, m.to)
			delete(t.moves, tp)
			m.abandonTransfer()
		} else if m.from != nil && m.from.dir == d {
			// The move has lost its source. A new Move keeps the future log until the broker's next start. The old Move is no longer
			// in the table, so it counts as ended for the goroutine that runs it.
			t.moves[tp] = &Move{table: t, to: m.to}
		}
	}
	return gone
}

// withFutures yields the given logs and all future logs, if their directories are online.
func (t *logTable) withFutures(logs []*partitionLog) iter.Seq[*commitlog.Log] {
	return func(yield func(*commitlog.Log) bool) {
		all := slices.Clip(logs) // so that append does not write into the caller's array
		for _, m := range t.allMoves() {
			all = append(all, m.to)
		}
		for _, pl := range all {
			if pl.dir.online() && !yield(pl.log) {
				return
			}
		}
	}
}
