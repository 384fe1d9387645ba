package machine

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// An operator can skip damaged batches that no replica has. Empty batches then take their place in the middle of the log, and nothing
// says what they were:
//
//   - They may have had changes of the state, on which all later changes build. So a replay ends there, as if all later steps were
//     lost. The machine reads the later records again, and searches the targets for those that were already forwarded.
//   - They may have had payloads. A load does not read those, so a Step finds out, and fails with a SkippedError. The next load drops
//     what needs these payloads.

// SkippedError means that the machine needs a batch of the offsets [From, To), which an operator has skipped. Add it to
// Config.Skipped, and load a new machine.
type SkippedError struct{ From, To int64 }

func (e SkippedError) Error() string {
	return fmt.Sprintf("an operator has skipped the offsets %d to %d", e.From, e.To-1)
}

// checkNotSkipped returns a SkippedError if a batch stands for skipped ones. A relay topic is never compacted, so it has no other
// empty batches but gaps.
func checkNotSkipped(b record.Batch) error {
	if b.Magic() != 2 || b.Count() > 0 || b.IsGap() {
		return nil
	}
	return SkippedError{From: b.BaseOffset(), To: b.NextOffset()}
}

// skippedRanges has the skipped offsets that earlier machines have needed.
type skippedRanges []SkippedError

func (ranges skippedRanges) has(offset int64) bool {
	for _, r := range ranges {
		if r.From <= offset && offset < r.To {
			return true
		}
	}
	return false
}
