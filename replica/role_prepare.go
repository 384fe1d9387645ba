package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file builds a partition's next role, as leader or follower, from its entry in a LeaderAndIsr request. No append runs meanwhile.
//
// An elected replica whose log is in doubt does not lead at once. It first asks the other replicas whether they have more. Meanwhile
// its election is "pending".

// prepareRole opens the partition's log, readies it for leading or following, and returns the new role. The results are:
//
//   - A role alone: the change has succeeded.
//   - An error alone: the change is refused, and the current role stays.
//   - Both: the role applies, but the controller gets the error. An election is pending, or the log directory has failed.
//   - Neither: the current role stays, because the change is outdated or only brings the topic's id.
//
// mirrorTruncation is nil, unless a mirror has asked the leader to truncate its log in its next epoch.
func (r *Roles) prepareRole(
	c *RoleChange, current *role, mirrorTruncation *preparedTruncation, configs map[string]topicConfig,
) (*role, error) {
	if current.goneErr != nil {
		return nil, current.goneError(c.Partition)
	}
	if err := r.logs.checkTopicID(c); err != nil {
		return nil, err
	}
	switch {
	case c.LeaderEpoch == current.leaderEpoch && c.bringsTopicID(current):
		return nil, current.log.Metadata.SetTopicID(c.TopicID)
	case c.LeaderEpoch == current.leaderEpoch && current.pendingElection != nil: // a repeated role while the election is pending
		return nil, current.electionError(c.Partition)
	case c.LeaderEpoch <= current.leaderEpoch:
		return nil, &epochError{tp: c.Partition, requested: c.LeaderEpoch, current: current.leaderEpoch, code: kerr.StaleControllerEpoch}
	case !slices.Contains(c.Replicas, r.shared.broker):
		return nil, notReplica(c)
	case c.PartitionEpoch < current.partitionEpoch:
		r.logger.Debug("older partition state skipped",
			"partition", c.Partition.String(), "version", c.PartitionEpoch, "known", current.partitionEpoch)
		return nil, nil
	}
	log, err := r.logs.open(c, configs)
	switch {
	case vfs.IsNoSpace(err):
		return nil, err // a later request can succeed
	case errors.Is(err, kerr.KafkaStorageError):
		return goneRole(current, kerr.KafkaStorageError), err // the log directory has failed, so the partition is not served any more
	case err != nil:
		return nil, err
	}
	if current.log == nil && log.Config().MirrorState == "" { // a mirror's batches have the epochs of another cluster
		log.Checker().DistrustEpochsAbove(c.LeaderEpoch) // a higher epoch in the log can only be damage
	}
	next := r.newRole(c, current, log)
	if c.Leader != r.shared.broker {
		return r.prepareFollower(c, current, next), nil
	}
	return r.prepareLeader(c, current, next, mirrorTruncation)
}

func notReplica(c *RoleChange) error {
	return fmt.Errorf("%v: this broker is not one of the replicas %v: %w", c.Partition, c.Replicas, kerr.UnknownTopicOrPartition)
}

// bringsTopicID reports whether the change only adds the topic's id. An upgraded controller
// sends ids without new epochs.
func (c *RoleChange) bringsTopicID(current *role) bool {
	return !c.TopicID.IsZero() && current.log != nil && current.log.Metadata.TopicID().IsZero()
}

// newRole returns a role with the partition's state from c. The caller completes it for leading or following.
func (r *Roles) newRole(c *RoleChange, current *role, log *commitlog.Log) *role {
	next := &role{
		log:            log,
		leader:         c.Leader,
		leaderEpoch:    c.LeaderEpoch,
		partitionEpoch: c.PartitionEpoch,
		replicas:       slices.Clone(c.Replicas),
		reassigned:     c.Reassigned,
		adding:         slices.Contains(c.Adding, r.shared.broker) && !slices.Contains(c.ISR, r.shared.broker),
	}
	// Remember in which epochs this broker has led last, and until when. Consumers may still send one of those epochs.
	next.tenure = current.tenure
	if current.isAssignedLeader {
		next.tenure.ended = time.Now()
	}
	return next
}

// prepareFollower completes next as a follower's role. It returns the role to switch to, or nil to keep the current one.
func (r *Roles) prepareFollower(c *RoleChange, current, next *role) *role {
	// A broker that is shutting down cannot rejoin the ISR, so it does not fetch. If it did and caught up, the leader would expect
	// it to join the ISR, and would hold back the high watermark for it.
	next.stopped = r.shared.stopping.Load() && !slices.Contains(c.ISR, r.shared.broker)
	if !r.shared.alive(c.Leader) {
		return roleWithoutLeader(current, next.log)
	}
	return next
}

// roleWithoutLeader is for a follower whose leader is down. As in Kafka, the current role stays until the controller's next
// request, so the result is usually nil. Only two things change: a role without a log gets one, and a pending election is dropped.
func roleWithoutLeader(current *role, log *commitlog.Log) *role {
	hadNoLog := current.log == nil
	hadElection := current.pendingElection != nil
	if !hadNoLog && !hadElection {
		return nil
	}
	kept := *current
	kept.log = log
	if hadElection { // the controller has given up this election
		kept.pendingElection = nil
		kept.pendingGap = nil
		kept.declined = false
		kept.leader = -1
	}
	return &kept
}

// prepareLeader completes next as the role of an elected replica.
func (r *Roles) prepareLeader(c *RoleChange, current, next *role, mirrorTruncation *preparedTruncation) (*role, error) {
	if r.elections.mustAsk(next.log, c) { // the log may have lost records
		return next.postponeElection(c)
	}
	if gap := r.elections.gapWithoutAsking(next.log, c, current); gap.Exists() {
		next.pendingGap = newPendingGap(gap)
		return next.postponeElection(c)
	}
	r.shared.doubts.acceptAsLeader(next.log, r.logger)
	if mirrorTruncation.isDue(current) {
		return next.truncateAndLead(mirrorTruncation.offset, c, r.logger)
	}
	return next.lead(current, c, r.logger)
}

// postponeElection turns the new role r into that of a pending election. It returns the role, and the error for the controller.
func (r *role) postponeElection(c *RoleChange) (*role, error) {
	elected := *c
	elected.ISR = slices.Clone(c.ISR)
	r.pendingElection = &elected
	return r, r.electionError(c.Partition)
}

// lead turns the new role r, which will replace current, into a leader's role, and returns it. If the log cannot store the new
// epoch, lead returns the error and a role in which the partition is not served.
//
// The caller holds logMu, so nothing is appended meanwhile and the epoch begins where the log ends.
func (r *role) lead(current *role, c *RoleChange, logger *slog.Logger) (*role, error) {
	r.isAssignedLeader = true
	r.isr = slices.Clone(c.ISR)
	r.followers = newFollowers(r.replicas, r.isr, c.Leader, time.Now())
	r.epochStart = r.log.EndOffset()
	// leadingSince is the epoch since which this broker has kept the role of leader. All its appends since then are still in its log.
	r.leadingSince = r.leaderEpoch
	if current.leads() {
		r.leadingSince = current.leadingSince
	}
	// The tenure is the range of epochs in which no other broker has led.
	r.tenure = tenure{first: r.leaderEpoch, end: r.leaderEpoch + 1}
	otherMayHaveLed := !current.leads() || c.Recovering // before an unclean election, another broker may have led unnoticed
	if !otherMayHaveLed {
		r.tenure.first = current.tenure.first
	}
	// Assign the epoch before any data is written in it: a follower may ask where an older epoch
	// ended.
	if err := r.log.Metadata.AssignLeaderEpoch(r.leaderEpoch); err != nil {
		return goneRole(current, kerr.KafkaStorageError), err
	}
	logger.Debug("this broker leads a partition", "partition", c.Partition.String(), "epoch", r.leaderEpoch,
		"from", r.epochStart, "isr", r.isr, "controllerEpoch", c.ControllerEpoch)
	return r, nil
}
