package replica

import (
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A mirror's copy is "discarding" while it drops the records that the source lacks. For that, the leader must truncate its own
// log.
//
// A "leadership" is the time in which this broker leads a partition without interruption, and may span several leader epochs.
// A leader's log never shrinks within a leadership. The leader therefore only prepares the truncation. When it gets its next
// leader epoch, it truncates the log and begins a new leadership. To followers, consumers, share groups and tiered storage, that
// looks like an unclean election.

// preparedTruncation is a truncation at offset that waits for the next leader epoch.
type preparedTruncation struct {
	firstEpoch int32 // of the leadership that prepared it
	offset     int64
}

// PrepareTruncation makes the next leader epoch truncate the log at an offset. That happens only if this leadership has
// lasted until then, and the topic is still discarding. Calling withdraw cancels it.
func (l Leadership) PrepareTruncation(offset int64) (withdraw func()) {
	t := &preparedTruncation{firstEpoch: l.since, offset: offset}
	state := &l.partition.roleState
	state.swapMu.Lock() // keeps the role from being replaced
	defer state.swapMu.Unlock()
	stillLeads := state.Load().hasLedSince(l.since)
	if stillLeads { // without this check, t could replace the truncation of a later leadership
		state.truncation.Store(t)
	}
	return func() { state.truncation.CompareAndSwap(t, nil) }
}

// isDue reports whether the truncation must happen when current is replaced by the next leader role. t may be nil.
func (t *preparedTruncation) isDue(current *role) bool {
	if t == nil || !current.hasLedSince(t.firstEpoch) { // nothing is prepared, or the leadership that prepared it has ended
		return false
	}
	return current.log.MirrorState().IsDiscarding() && CanTruncate(current.log, t.offset)
}

// CanTruncate reports whether the log has records at or above offset, and can drop them without losing earlier ones.
// That is so if offset is in the local log. A truncation at a lower offset empties the whole log, tiered storage included, which
// is right only if no record lies below offset.
func CanTruncate(log *commitlog.Log, offset int64) bool {
	return offset < log.EndOffset() && (offset >= log.LocalStartOffset() || offset <= log.StartOffset())
}

// truncateAndLead truncates the log at offset, where it begins to differ from the source's log. Then it makes the new role r
// a leader's role. It returns the role that the partition gets. After an error, that is a role in which the partition is not served.
func (r *role) truncateAndLead(offset int64, c *RoleChange, logger *slog.Logger) (*role, error) {
	end := r.log.EndOffset()
	if err := r.log.TruncateTo(offset); err != nil {
		return goneRole(r, kerr.KafkaStorageError), err
	}
	logger.Warn("discarded the records that the mirror's source lacks",
		"partition", c.Partition.String(), "from", r.log.EndOffset(), "offsets", end-r.log.EndOffset())
	return r.lead(noRole, c, logger) // with noRole as the previous role, a new leadership begins
}

// UnequalReplicas returns the replicas, in the ISR or not, whose last fetch in this leader epoch was not at the log end offset.
// After a truncation, these are the replicas that may still have the discarded records.
func (l Leadership) UnequalReplicas() []int32 {
	r := l.partition.roleState.Load()
	equal := []int32{r.leader}
	if r.followers != nil {
		equal = append(equal, r.followers.withEnd(r.log.EndOffset())...)
	}
	return slices.DeleteFunc(slices.Clone(r.replicas), func(id int32) bool { return slices.Contains(equal, id) })
}
