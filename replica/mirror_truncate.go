package replica

import (
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// A leader's log never shrinks within a leadership. So the leader of a discarding topic truncates its log while it takes a new epoch,
// and begins a new leadership. Followers, consumers, queues and tiering then see an unclean election.

// fork is the offset at which one leadership is to truncate its log.
type fork struct {
	ledSince int32
	offset   int64
}

// PrepareTruncation lets the next leader epoch truncate the log at an offset, if this leadership lasts and the topic is still discarding.
// The result withdraws that.
func (l Leadership) PrepareTruncation(offset int64) (withdraw func()) {
	f := &fork{l.since, offset}
	state := &l.partition.role
	state.swapMu.Lock()
	defer state.swapMu.Unlock()
	if state.Load().ledSince(l.since) { // otherwise it would replace the fork of a later leadership
		state.fork.Store(f)
	}
	return func() { state.fork.CompareAndSwap(f, nil) }
}

func (f *fork) isDue(current *role) bool {
	return f != nil && current.ledSince(f.ledSince) && current.log.MirrorState().IsDiscarding() && CanTruncate(current.log, f.offset)
}

// CanTruncate reports whether a truncation at an offset removes records, and no earlier ones. One in tiered storage would empty the log.
func CanTruncate(log *commitlog.Log, offset int64) bool {
	return offset < log.EndOffset() && (offset >= log.LocalStartOffset() || offset <= log.StartOffset())
}

// leadFromFork is lead, but it first truncates the log.
func (r *role) leadFromFork(offset int64, c *RoleChange, logger *slog.Logger) (*role, error) {
	end := r.log.EndOffset()
	if err := r.log.TruncateTo(offset); err != nil {
		return goneAfter(r, kerr.KafkaStorageError), err
	}
	logger.Warn("discarded the records that the mirror's source lacks", "partition", c.Partition.String(), "from", r.log.EndOffset(), "offsets", end-r.log.EndOffset())
	return r.lead(noRole, c, logger)
}

// UnequalReplicas returns the replicas that have not fetched at the log's end in this leader epoch, also outside of the ISR.
func (l Leadership) UnequalReplicas() []int32 {
	r := l.partition.role.Load()
	equal := []int32{r.leader}
	if r.followers != nil {
		equal = append(equal, r.followers.at(r.log.EndOffset())...)
	}
	return slices.DeleteFunc(slices.Clone(r.replicas), func(id int32) bool { return slices.Contains(equal, id) })
}
