package replica

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A disk hangs if it has pending writes, and none has completed for a second. A request of the controller does not wait for a
// change on such a disk, so that the other partitions keep working. The change goes on in the background.

// changeHangs reports whether a change that the controller has requested for a partition hangs on a disk. The request then does
// not wait for the change. changeHangs is called before the change, and again, with isOverdue true, if the change takes long.
//
// A new partition has no log yet, so its directory is unknown. Its change counts as hanging if it is overdue while any directory hangs.
func (r *Roles) changeHangs(tp protocol.TopicPartition, isOverdue bool) bool {
	if log := r.table.log(tp); log != nil {
		return log.Disk().Hangs()
	}
	return isOverdue && r.store.Directories.Hangs()
}

// respondDuringHang returns the LeaderAndIsr result for a partition whose disk hangs. The change itself is made when the disk responds
// again, as if the request had come late. But if another broker leads now, this broker stops leading at once.
func (r *Roles) respondDuringHang(c *RoleChange) error {
	p := r.table.get(c.Partition)
	if p == nil {
		return nil // the partition is not here yet, so there is no leadership to give up
	}
	// If the disk has hung for long and other replicas can lead, refuseIfStalled resigns and returns an error.
	if err := r.refuseIfStalled(p, c); err != nil {
		return err
	}
	if c.Leader != r.shared.broker && c.LeaderEpoch > p.roleState.Load().leaderEpoch {
		p.swapper().resign(c.LeaderEpoch - 1) // gives up all epochs before the new one
	}
	return nil
}

// onLateChange handles the result of a role change that hung on its disk, and has finished after the response to the controller.
// StaleControllerEpoch is harmless here: as in Kafka, it is also the error for a role that the replica has already.
func (r *Roles) onLateChange(tp protocol.TopicPartition, err error) {
	r.events.deliver()
	if err == nil || errors.Is(err, kerr.StaleControllerEpoch) {
		return
	}
	r.logger.Warn("a change that the controller requested has failed after the partition's disk responded again",
		"partition", tp.String(), "err", err)
	if errors.Is(err, kerr.KafkaStorageError) {
		r.askForRoles()
	}
}
