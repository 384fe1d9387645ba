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
// first broker of an upgrade notes which mirrors are older. It must be sure: under the earlier rules, a mirror with its own
// retention would lose all records that the source has deleted.

var errNothingToNote = errors.New("no mirror needs a note")

// KeepEarlierRules gives all mirrors the note mirrorconfig.RulesNote, if the cluster has not had mirror.version 3 yet. Call it
// before the broker reads its dynamic settings and loads its logs. Loading the logs changes the history of dirs.
func KeepEarlierRules(ctx context.Context, zk *zkmeta.Client, dirs storage.Directories, logger *slog.Logger) error {
	history, err := dirs.History()
	if err != nil {
		return err
	}
	if history == storage.SinceFormat10 {
		return nil
	}
	configs := zk.Configs.Offline() // this broker may be the first one that starts
	entity := zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	var noted []string
	// The check is part of the update, so that it is repeated if somebody creates a mirror meanwhile.
	err = configs.Update(ctx, entity, func(values map[string]string) error {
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
