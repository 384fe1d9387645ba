package zookeeper

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// leaveTimeout limits how long a stop waits for ZooKeeper to turn the features off.
const leaveTimeout = 2 * time.Second

// Features keeps the feature levels in the znode /feature at the highest levels that all registered brokers support. It also
// caches them for ApiVersions. A feature is on only while every broker lists it in its registration. The levels are in a field of
// their own in that znode, called Gracchus, which Kafka ignores.
//
// Every broker updates the znode, because the controller might be Kafka, which does not. The levels follow
// from the registrations alone, so brokers of different releases agree. Each write is conditional on the version of the
// znode. Clients see that version as the "epoch" of the features.
type Features struct {
	brokerID int32
	zk       *zkmeta.Client
	logger   *slog.Logger

	finalized atomic.Pointer[feature.Finalized]
	watch     *session.Watch     // on /feature
	brokers   *zkmeta.BrokerList // the registrations; used only during Update
	dirty     chan struct{}      // signalled when /feature or the registrations must be read again
	updating  *budget.Slots      // a lock that Update holds, so that the cached epoch never goes back
	running   async.Group
}

// NewFeatures returns a watcher that has not started.
func NewFeatures(c *Connection, brokerID int32) *Features {
	f := newFeatures(c.client, brokerID, c.cfg.Env.Logger)
	c.OnSession(f.onSession)
	return f
}

func newFeatures(zk *zkmeta.Client, brokerID int32, logger *slog.Logger) *Features {
	f := &Features{brokerID: brokerID, zk: zk, logger: logger, dirty: make(chan struct{}, 1), updating: budget.NewSlots(1)}
	f.watch = session.NewWatch(func(session.WatchEvent) { f.changed() })
	f.brokers = zk.Brokers.NewList(f.changed)
	f.finalized.Store(&feature.Finalized{Epoch: -1})
	return f
}

// SupportedFeatures returns the features of this release for its registration.
func SupportedFeatures() map[string]zkmeta.FeatureRange {
	ranges := map[string]zkmeta.FeatureRange{}
	for _, r := range feature.Supported() {
		ranges[r.Name] = zkmeta.FeatureRange{Min: r.Min, Max: r.Max}
	}
	return ranges
}

// Finalized returns the features that are on. Their epoch is the data version of /feature, or -1 if that is missing or not read yet.
func (f *Features) Finalized() feature.Finalized { return *f.finalized.Load() }

// changed requests another read. It never blocks.
func (f *Features) changed() {
	async.Signal(f.dirty)
}

// onSession requests a read after each connect, because a new session has no watch yet.
func (f *Features) onSession(e session.Event) {
	if e.Kind == session.Connected {
		f.changed()
	}
}

// Start begins to watch.
func (f *Features) Start(context.Context) error {
	f.changed()
	f.running.Go(func(ctx context.Context) {
		for async.Wait(ctx, f.dirty) == nil {
			f.Update(ctx)
		}
	})
	return nil
}

// Update brings /feature and Finalized up to date with the registrations. It logs a failure. The next
// session, or the next change of /feature or of the brokers, tries again.
func (f *Features) Update(ctx context.Context) {
	if f.updating.Acquire(ctx) != nil {
		return
	}
	defer f.updating.Release()
	err := f.update(ctx)
	for errors.Is(err, session.ErrBadVersion) { // another broker was faster
		err = f.update(ctx)
	}
	if err != nil && ctx.Err() == nil {
		f.logger.Warn("cannot update the features of the cluster", "err", err)
	}
}

func (f *Features) update(ctx context.Context) error {
	// Read /feature before the registrations. The registrations are then at least as new as those that its last writer saw.
	stored, version, exists, err := f.zk.Cluster.Feature(ctx, f.watch)
	if err != nil {
		return err
	}
	if !exists { // the first controller creates it
		f.finalized.Store(&feature.Finalized{Epoch: -1})
		return nil
	}
	live, unreadable, err := f.brokers.Read(ctx, f.zk.Session().SessionID())
	if err != nil {
		return err
	}
	var agreed map[string]int16 // stays empty if a registration is unreadable, because that broker may support nothing
	if len(unreadable) == 0 {
		agreed = zkmeta.CommonLevels(live)
	}
	registered := slices.ContainsFunc(live, func(b zkmeta.LiveBroker) bool { return b.ID == f.brokerID })
	// Only a broker that is part of the cluster writes. Extensible means that the znode has a format to which our field can be added.
	if registered && stored.Extensible() && !maps.Equal(stored.Gracchus, agreed) {
		if version, err = f.write(ctx, stored, version, agreed); err != nil {
			return err
		}
		stored.Gracchus = agreed
	}
	f.finalized.Store(&feature.Finalized{Epoch: int64(version), Levels: stored.Gracchus})
	return nil
}

// write replaces the levels of the node that was read, and returns its new version.
func (f *Features) write(ctx context.Context, stored zkmeta.Feature, version int32, levels map[string]int16) (int32, error) {
	stored.Gracchus = levels
	version, err := f.zk.Cluster.ReplaceFeature(ctx, stored, version)
	if err == nil {
		f.logger.Debug("changed the features of the cluster", "levels", levels, "epoch", version)
	}
	return version, err
}

// Stop ends the watch and the broker's registration. The last broker also turns the features off, because Kafka may start next.
// Clients that keep running drop the features only when they see a higher epoch, which that last write gives them.
func (f *Features) Stop(ctx context.Context) error {
	f.running.Stop()
	if _, disconnected := f.zk.Session().DisconnectedSince(); disconnected {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	if err := f.leave(ctx); err != nil {
		f.logger.Info("the features of the cluster stay as they are", "err", err)
	}
	return nil
}

// leave unregisters this broker. It then turns the features off if no broker remains, or if the remaining ones have no feature in
// common. Because each broker unregisters first, one of them finds the list empty even if all stop at once.
func (f *Features) leave(ctx context.Context) error {
	wasRegistered, err := f.zk.Brokers.Unregister(ctx, f.brokerID)
	if err != nil {
		return err
	}
	if !wasRegistered {
		return nil // only a broker that was part of the cluster writes
	}
	for {
		stored, version, _, err := f.zk.Cluster.Feature(ctx, nil)
		if err != nil {
			return err
		}
		if len(stored.Gracchus) == 0 {
			return nil // the features are off already
		}
		live, _, err := f.zk.Brokers.List(ctx, nil)
		if err != nil {
			return err
		}
		if len(zkmeta.CommonLevels(live)) > 0 {
			return nil // the remaining brokers have features in common, and keep the levels up to date themselves
		}
		var noLevels map[string]int16
		_, err = f.write(ctx, stored, version, noLevels)
		if !errors.Is(err, session.ErrBadVersion) { // with ErrBadVersion another broker was faster, so read again
			return err
		}
	}
}
