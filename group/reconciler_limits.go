package group

import (
	"cmp"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file has the limits of a consumer group or streams group: on its unwritten records, its members, and its memory.

// maxBacklog is how many bytes of a group's records may wait to be written. Beyond it, the requests of members are refused.
const maxBacklog = 16 << 20

// checkAvailable returns why the group cannot take the request of a member now, or nil. The reason is a failed write, or too many
// unwritten records, or that the broker does not know the cluster's topics yet. The last two make the client try again.
func (r *reconciler[T, M]) checkAvailable() error {
	if r.journal.failure != nil {
		return r.journal.failure
	}
	if _, ready := r.limits.Env.topics(); !ready || r.journal.memory > maxBacklog {
		return errLoading
	}
	return nil
}

// checkCapacity checks that the group may have one more member.
func (r *reconciler[T, M]) checkCapacity(maxSize int32) error {
	if len(r.members.byID) >= int(maxSize) {
		return apierror.New(kerr.GroupMaxSizeReached, "The %s group has reached its maximum capacity of %d members.", r.kind, maxSize)
	}
	return nil
}

// checkGrowth checks that a group of the given size may grow by growth, within both its own limit
// and the memory that is left for all groups.
func (r *reconciler[T, M]) checkGrowth(size, growth memorySize, free freeMemory, fx *effects) error {
	if growth > 0 && growth > r.roomInGroupLimit(size) {
		return apierror.New(kerr.GroupMaxSizeReached,
			"The %s group has reached its maximum capacity: half of gracchus.group.memory.bytes.", r.kind)
	}
	if !free.admitGrowth(growth, fx) {
		return errNotAvailable
	}
	return nil
}

// roomInGroupLimit returns by how much a group of the given size is allowed to grow. One group is limited to half of the
// memory limit for all groups, so that a client that keeps joining with new ids leaves room for other groups.
func (r *reconciler[T, M]) roomInGroupLimit(size memorySize) memorySize {
	limit := cmp.Or(r.limits.Env.memory/2, math.MaxInt32) // a memory of 0 means no limit
	return limit - size
}

// itemsSize returns the memory of the partitions or tasks that the members hold. If the group has reserved memory for more of them,
// it returns that. The argument is the size of one partition or task.
func (r *reconciler[T, M]) itemsSize(each memorySize) memorySize {
	return memorySize(max(r.reservedItems, r.members.heldCount)) * each
}
