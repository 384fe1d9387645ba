package group

import "context"

// deletionResponse responds to the operator who has deleted a share group. It runs when the leader has written the tombstones or has
// failed to, and then waits for the replicas. Without that wait, the next coordinator could have the group again.
//
// The write itself does not wait for the replicas. It would then be refused while too few are in sync, but the group is already gone
// from memory.
type deletionResponse struct{ job *shareJob }

func (r deletionResponse) fail(err error) { r.job.fail(membershipError(err, errNotAvailable)) }

func (r deletionResponse) run(_ *Coordinator, e *groupEntry) {
	if r.job.err != nil {
		r.job.respondToOperator(r.job.err)
		return
	}
	err := e.Partition.Go(func(context.Context) {
		if err := e.Partition.AwaitReplicas(); err != nil {
			r.fail(err)
		}
		r.job.respondToOperator(r.job.err)
	})
	if err != nil { // no goroutine was started, because this broker no longer coordinates the group
		r.job.abandon()
	}
}
