package machine

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// The relay's state has only the offset of a pending record. To read the record when it is due means to decompress its whole batch. So
// this file moves pending records out of large batches: it appends them to the log again, in small ones. A record's source offset, at
// which the producer appended it, stays the same and identifies it.

// plannedMove is a record of a large batch that became pending in this Step.
type plannedMove struct {
	message
	slot state.Slot // its place in state.Records
}

// planMove notes a new pending record for a move, if it is less than a quarter of a large batch. batchBytes is the decompressed size
// of that batch.
func (in *intake) planMove(m *message, slot state.Slot, batchBytes int) {
	isSmallPartOfLargeBatch := batchBytes > in.limits.LargeBatch && batchBytes > 4*len(m.encoded)
	if isSmallPartOfLargeBatch && in.journal.canMove(m.size()) {
		in.toMove = append(in.toMove, plannedMove{message: *m, slot: slot})
	}
}

// moveOutOfLargeBatches carries out the planned moves, in the order in which the records are due.
func (in *intake) moveOutOfLargeBatches(nowMS int64) error {
	moves := make([]*plannedMove, 0, len(in.toMove))
	for i := range in.toMove {
		move := &in.toMove[i]
		// A commit, rollback or cancel may have removed the record meanwhile, and another record may have got its slot.
		r, ok := in.state.Records.Get(move.slot)
		if !ok || r.Source != move.sourceOffset {
			continue
		}
		// For a record that waits for a commit, dueMS stays 0, because the time of its commit is unknown.
		if isUndecided := r.Stage.IsHalf(); !isUndecided {
			move.message.dueMS = r.Due
		}
		moves = append(moves, move)
	}
	in.toMove = nil
	slices.SortFunc(moves, func(a, b *plannedMove) int {
		return cmp.Or(cmp.Compare(a.dueMS, b.dueMS), cmp.Compare(a.sourceOffset, b.sourceOffset))
	})
	messages := make([]message, len(moves))
	for i, move := range moves {
		messages[i] = move.message
	}
	updateLocation := func(i int, location int64) { in.state.Records.Move(moves[i].slot, location) }
	return in.journal.appendAgain(messages, nowMS, updateLocation)
}
