package bucketrestore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/tiering/heartbeat"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// maxRecentAge is the age up to which an object is a sign of a running broker. It is generous, because the store's clock can differ
// from this host's. An object with a time in the future counts as recent. So do all objects of a freshly copied bucket: a restore from
// such a copy may wait for heartbeats, or ask for --old-cluster-stopped, although no broker writes to the copy.
const maxRecentAge = time.Hour

const twoClusters = "Two clusters with the same topic delete each other's segments"

// checkUnused returns an error if there is a sign that the old cluster runs.
func (s *source) checkUnused(ctx context.Context, plan *Plan) error {
	if err := s.awaitSilence(ctx, plan); err != nil {
		return err
	}
	if s.options.OldClusterStopped { // the operator vouches for the brokers without heartbeats
		return nil
	}
	return s.checkRecentUploads(plan)
}

// awaitSilence waits until the brokers that did not stop cleanly count as stopped. It fails if a broker writes a heartbeat meanwhile.
func (s *source) awaitSilence(ctx context.Context, plan *Plan) error {
	var silence time.Duration
	for _, b := range s.beats {
		if !b.Stopped && time.Since(b.Modified) < maxRecentAge && s.matters(b, plan) {
			silence = max(silence, b.Silence())
		}
	}
	if timeLeft := silence - time.Since(s.beatsReadAt); timeLeft > 0 {
		s.options.Progress(fmt.Sprintf("Watching for %v whether the old brokers still run.", timeLeft.Round(time.Second)))
	}
	for {
		// Compute this before the check, so that the last check begins after the whole silence.
		timeLeft := silence - time.Since(s.beatsReadAt)
		if err := s.checkHeartbeats(ctx, plan); err != nil {
			return err
		}
		if timeLeft <= 0 {
			return nil
		}
		if err := async.Sleep(ctx, min(timeLeft, time.Second)); err != nil {
			return err
		}
	}
}

// checkHeartbeats returns an error if a broker has written a heartbeat since the bucket was first listed.
func (s *source) checkHeartbeats(ctx context.Context, plan *Plan) error {
	beats, err := heartbeat.ReadAll(ctx, s.store.Bucket(), s.store.KeyPrefix())
	if err != nil {
		return err
	}
	for _, b := range beats {
		if !slices.ContainsFunc(s.beats, b.Same) && s.matters(b, plan) {
			return fmt.Errorf("the old cluster still runs: %v has just written to %v. %s. Stop all of its brokers, "+
				"or restore from a copy of the bucket", b, s, twoClusters)
		}
	}
	return nil
}

// matters reports whether the broker of a heartbeat may be using the planned topics. Several clusters can share a key
// prefix. In that case the operator names the topics, and the heartbeats of brokers without those topics do not matter.
func (s *source) matters(b heartbeat.Stored, plan *Plan) bool {
	isUnreadable := b.Version == 0 // its topics are unknown, so it may have any
	if len(s.options.Topics) == 0 || isUnreadable {
		return true
	}
	return slices.ContainsFunc(plan.Topics, func(t *Topic) bool { return b.Has(t.ID) })
}

// checkRecentUploads returns an error if a broker without heartbeats has recently uploaded a segment of a planned topic.
func (s *source) checkRecentUploads(plan *Plan) error {
	for _, t := range plan.Topics {
		for _, u := range t.inBucket.Uploads {
			if time.Since(u.Modified) < maxRecentAge && !s.uploaderHadHeartbeat(u) {
				return fmt.Errorf("the old cluster may still run: a broker without a heartbeat, such as Kafka's, "+
					"has uploaded a segment of %v at %s. %s. "+
					"Make sure that all old brokers are stopped for good, then add --old-cluster-stopped",
					u.Partition.TopicPartition, u.Modified.UTC().Format(time.RFC3339), twoClusters)
			}
		}
	}
	return nil
}

// uploaderHadHeartbeat reports whether the broker that made an upload was still writing heartbeats at that time. If so,
// awaitSilence has already judged that broker.
func (s *source) uploaderHadHeartbeat(u *inventory.Upload) bool {
	id := u.Partition.TopicID.String()
	return slices.ContainsFunc(s.beats, func(b heartbeat.Stored) bool {
		sameBroker := u.Segment == nil || u.Segment.Broker == b.Broker // without the segment's metadata, any broker may be the uploader
		return b.Has(id) && sameBroker && timeBetween(b, u) <= b.Silence()
	})
}

// timeBetween returns how long after a heartbeat an upload was made. It prefers the times that the broker wrote into the two
// objects, because copying a bucket changes the order of the store's modification times.
func timeBetween(b heartbeat.Stored, u *inventory.Upload) time.Duration {
	hasBrokerTimes := u.Segment != nil && u.Segment.EventTimestamp > 0 && b.TimestampMS > 0
	if hasBrokerTimes {
		return time.UnixMilli(u.Segment.EventTimestamp).Sub(time.UnixMilli(b.TimestampMS))
	}
	return u.Modified.Sub(b.Modified)
}

// checkUnchanged is the last check. It fails if the planned topics or the heartbeats have changed since the bucket was first listed.
func (s *source) checkUnchanged(ctx context.Context, plan *Plan) error {
	topics, err := inventory.List(ctx, s.store)
	if err != nil {
		return err
	}
	for _, t := range plan.Topics {
		if !slices.ContainsFunc(topics, t.inBucket.SameObjects) {
			return fmt.Errorf("the old cluster still runs, or the bucket is still being copied: "+
				"the objects of topic %s have just changed. %s. "+
				"Repeat the command when nothing writes there", t.Name, twoClusters)
		}
	}
	return s.checkHeartbeats(ctx, plan)
}
