package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// mirror.version 3 gave retention.ms, retention.bytes and the patterns of a mirror a new meaning, but stores them as before. So the
// first broker of an upgrade gives each existing mirror a note which says that it keeps the earlier rules. A wrong note is
// dangerous: under the earlier rules, a mirror with its own retention loses all records that the source has deleted.
//
// The releases with the storage formats 10 to 13 have the new rules, but after a clean stop of all brokers they leave no sign of that
// in ZooKeeper. Later releases leave a "mark" there. A broker that has missed those releases then writes wrong notes if it starts
// first. But the records in danger are on the disks of the other brokers. So each broker whose disks have had one of those formats
// removes the notes before it loads its logs.

var errNothingToNote = errors.New("no mirror needs a note")

// UpgradeRules decides which mirrors have the note mirrorconfig.RulesNote, at the first start of this release on dirs. Call it before
// the broker reads its dynamic settings and loads its logs. Loading the logs changes the history of dirs, which says which formats they
// have had.
func UpgradeRules(ctx context.Context, zk *zkmeta.Client, dirs storage.Directories, logger *slog.Logger) error {
	history, err := dirs.History()
	if err != nil {
		return err
	}
	switch history {
	case storage.SinceFormat14:
		return nil
	case storage.Formats10To13:
		return keepNewRules(ctx, zk, logger)
	}
	return keepEarlierRules(ctx, zk, history, logger)
}

// keepNewRules removes the note from all mirrors, and keeps other brokers from writing it again.
func keepNewRules(ctx context.Context, zk *zkmeta.Client, logger *slog.Logger) error {
	configs := zk.Configs.Offline() // this broker may be the first one that starts
	entity := zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	stored, err := configs.Get(ctx, entity)
	if err != nil {
		return err
	}
	if len(mirrorconfig.Parse(stored)) == 0 {
		return nil
	}
	if err := zk.Cluster.MarkNewMirrorRules(ctx); err != nil {
		return err
	}
	// The update writes even without a change. So a broker that is about to write notes repeats its update, and then sees the mark.
	var changed []string
	err = configs.Update(ctx, entity, func(values map[string]string) error {
		changed = nil
		for name, m := range mirrorconfig.Parse(values) {
			if m.EarlierRules {
				delete(values, mirrorconfig.Note(name, mirrorconfig.RulesNote))
				changed = append(changed, name)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("keep the rules of the mirrors: %w", err)
	}
	if len(changed) > 0 {
		slices.Sort(changed)
		logger.Warn("these mirrors lose the rules of an earlier release, because this broker has run without them; "+
			"its copies may have records that the source has deleted", "mirrors", changed)
	}
	return configs.Notify(ctx, entity) // also without a change, because an earlier start may have ended before this step
}

// keepEarlierRules gives all mirrors the note, if the cluster has not had mirror.version 3 yet.
func keepEarlierRules(ctx context.Context, zk *zkmeta.Client, history storage.History, logger *slog.Logger) error {
	configs := zk.Configs.Offline() // this broker may be the first one that starts
	entity := zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	var noted []string
	// The check is part of the update, so that it is repeated if somebody creates a mirror meanwhile.
	err := configs.Update(ctx, entity, func(values map[string]string) error {
		noted = nil
		for name, m := range mirrorconfig.Parse(values) {
			if !m.EarlierRules && m.ClusterID != "" {
				values[mirrorconfig.Note(name, mirrorconfig.RulesNote)] = mirrorconfig.EarlierRules
				noted = append(noted, name)
			}
		}
		if len(noted) == 0 {
			return errNothingToNote
		}
		return checkFirstOfUpgrade(ctx, zk, history)
	})
	if errors.Is(err, errNothingToNote) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("note the mirrors of an earlier release: %w", err)
	}
	slices.Sort(noted)
	logger.Info("these mirrors keep the rules of the release that has created them: "+mirrorconfig.EarlierRulesText, "mirrors", noted)
	return configs.Notify(ctx, entity)
}

// checkFirstOfUpgrade returns errNothingToNote unless the cluster has so far run with the earlier rules.
func checkFirstOfUpgrade(ctx context.Context, zk *zkmeta.Client, history storage.History) error {
	isMarked, err := zk.Cluster.HasNewMirrorRules(ctx)
	if err != nil {
		return err
	}
	if isMarked {
		return errNothingToNote
	}
	brokers, _, err := zk.Brokers.List(ctx, nil)
	if err != nil {
		return err
	}
	hasNewRules := func(b zkmeta.LiveBroker) bool {
		return b.Features[feature.Mirror].Max >= mirrorconfig.OwnRetentionLevel
	}
	if slices.ContainsFunc(brokers, hasNewRules) {
		return errNothingToNote
	}
	features, _, _, err := zk.Cluster.Feature(ctx, nil)
	if err != nil {
		return err
	}
	// The level outlasts a crash, and is in the backup of a running cluster. It is 0 after all brokers have stopped cleanly.
	level := features.Gracchus[feature.Mirror]
	isUnknown := level == 0 && history == storage.NeverLoaded
	if isUnknown || level >= mirrorconfig.OwnRetentionLevel {
		return errNothingToNote
	}
	return nil
}
