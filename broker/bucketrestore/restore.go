// Package bucketrestore brings tiered topics back from their bucket, after the disks and ZooKeeper were lost. It is a
// part of the program and not a public API.
//
// It works while all brokers are stopped, and never writes to the bucket. Each topic gets its znodes with the old topic
// id. Each partition gets a log on one broker. That log ends where the bucket's records end, and knows the leader epochs and
// the producers of those records. When the broker becomes the leader, it notices that __remote_log_metadata lacks the segments
// in the bucket, and writes their metadata itself. Further replicas are ordinary new followers.
//
// From the first write to the last one, brokers refuse to start (see package backup). An interrupted restore can be run again.
//
// # Words
//
//   - The source is the bucket. The target is the stopped broker that gets the topics, with its ZooKeeper.
//   - Package inventory lists the uploads in the bucket. For each partition, it chooses those that form one log, and gives a reason
//     for each one that it skips.
//   - A broker counts as stopped when its heartbeat in the bucket has not changed for a certain time, its silence. A Kafka broker
//     writes no heartbeat.
//
// Packages tiering, objects and heartbeat define uploads, manifests and heartbeats.
package bucketrestore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// Options are the operator's choices, and the calls that talk to the operator.
type Options struct {
	Topics     []string         // names or ids; without any, all topics
	Partitions map[string]int32 // partition counts by topic name
	// Partial lets the restore go on although some records in the bucket cannot be restored.
	Partial bool
	// OldClusterStopped is the operator's assurance that the old cluster is stopped. Two clusters must not use one bucket. A
	// running Kafka broker shows itself only by its recent uploads. With this assurance, such uploads do not prevent the
	// restore.
	OldClusterStopped bool

	Progress func(sentence string)
	Show     func(*Plan) error // gets the plan before it is checked
	Confirm  func(*Plan) error // nothing changes unless it returns nil
}

// Run restores topics to the broker with these settings. It returns the plan that it has carried out. If the
// cluster has all chosen topics already, that plan is empty.
func Run(ctx context.Context, settings *config.Settings, o Options, logger *slog.Logger) (plan *Plan, _ error) {
	cfg := settings.Broker().Remote
	env := hostenv.New(logger)
	if cfg == nil {
		return nil, errors.New("the settings name no bucket: set gracchus.remote.url, " +
			"or give a server.properties with the old cluster's settings for tiered storage")
	}
	b, err := bucket.Open(cfg.Store, bucket.Env{FS: env.FS, Dial: env.Dial, MustExist: true})
	if err != nil {
		return nil, err
	}
	defer b.Close()
	store, err := objects.New(b, cfg.Objects, env.FS)
	if err != nil {
		return nil, err
	}
	err = offline.WithStopped(ctx, settings, logger, func(stopped offline.Stopped) error {
		to, err := newTarget(settings, stopped)
		if err != nil {
			return err
		}
		plan, err = restore(ctx, &source{store: store, options: o}, to)
		return err
	})
	return plan, err
}

func restore(ctx context.Context, from *source, to *target) (*Plan, error) {
	o := from.options
	if err := from.list(ctx); err != nil {
		return nil, err
	}
	plan, err := makePlan(ctx, from, to)
	if err != nil {
		return nil, err
	}
	if err := o.Show(plan); err != nil {
		return nil, err
	}
	if err := checkComplete(plan, o); err != nil {
		return plan, err
	}
	if len(plan.Topics) == 0 {
		return plan, nil
	}
	if err := from.checkUnused(ctx, plan); err != nil { // looks for signs that the old cluster still runs
		return nil, err
	}
	if err := o.Confirm(plan); err != nil {
		return nil, err
	}
	if err := from.checkUnchanged(ctx, plan); err != nil { // the bucket may have changed while the operator decided
		return nil, err
	}
	return plan, to.write(ctx, plan)
}

// checkComplete refuses a plan that leaves records behind, because they cannot be added to a restored topic later.
func checkComplete(plan *Plan, o Options) error {
	lost := plan.topicsWithLosses()
	// An empty plan is fine if it skips topics because the cluster has them already, and loses nothing.
	alreadyRestored := plan.has(reasonPresent) && len(lost) == 0
	switch {
	case len(plan.Topics) == 0 && !alreadyRestored:
		return errors.New("no topic can be restored; the warnings say why")
	case len(lost) > 0 && !o.Partial:
		return fmt.Errorf("nothing has changed, because records of %s cannot come back; the warnings say why. Remove the causes, "+
			"choose other topics with --topics, or add --partial to go on without these records", text.List(lost, 5))
	}
	return nil
}
