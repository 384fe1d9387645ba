package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file migrates the "old" mirrors: those of the stored formats 8 and 9. Their config.retention.* applied only after the switch.
// As a mirror's own retention, it would delete copies at once. But an old definition looks like any other, and a mirror that loses its
// own retention loses the records that the source has deleted. So a mirror is old only if a sign shows it.
// docs/design/stored-formats.md lists the signs.

// The formats 13 to 18 give an old mirror this note.
const (
	rulesNote = "rules"
	oldRules  = "earlier"
)

var errNoOldMirror = errors.New("no mirror is old")

// Migrate turns the retention of old mirrors into notes (mirrorconfig.Mirror.MinRetention). Call it before the broker reads its
// dynamic settings, and before it loads the logs in dirs. If a znode cannot be read, the error wraps dynconfig.ErrUnusable.
//
// One write changes all mirrors. So a crash leaves none half done, and several brokers may call Migrate at once.
func Migrate(ctx context.Context, zk *zkmeta.Client, dirs storage.Directories, logger *slog.Logger) error {
	configs := zk.Configs.Offline() // this broker may be the first one that starts
	entity := zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	var removed map[string][]string // by mirror
	// The search is part of the update, so that it is repeated if somebody creates a mirror meanwhile.
	err := configs.Update(ctx, entity, func(settings map[string]string) error {
		old, err := findOldMirrors(ctx, zk, dirs, settings)
		if err != nil {
			return err
		}
		if len(old) == 0 {
			return errNoOldMirror
		}
		removed = map[string][]string{}
		for _, name := range old {
			removed[name] = migrateMirror(settings, name)
		}
		return nil
	})
	var malformed *zkmeta.MalformedError
	switch {
	case errors.Is(err, errNoOldMirror):
		return nil
	case errors.As(err, &malformed):
		return fmt.Errorf("%w: %w", dynconfig.ErrUnusable, malformed)
	case err != nil:
		return fmt.Errorf("migrate the mirrors: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(removed)) {
		logMigration(logger.With("mirror", name), removed[name])
	}
	// The mark comes after the write. Otherwise a crash between them would hide the old mirrors.
	if err := zk.Cluster.MarkNewMirrorRules(ctx); err != nil {
		return err
	}
	return configs.Notify(ctx, entity)
}

func findOldMirrors(ctx context.Context, zk *zkmeta.Client, dirs storage.Directories, settings map[string]string) ([]string, error) {
	names := slices.Collect(maps.Keys(mirrorconfig.Parse(settings)))
	if len(names) == 0 {
		return nil, nil
	}
	allAreOld, err := isOldCluster(ctx, zk, dirs)
	if err != nil {
		return nil, err
	}
	if allAreOld {
		return names, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return settings[mirrorconfig.Note(name, rulesNote)] != oldRules }), nil
}

// isOldCluster reports whether the cluster has last run with format 8 or 9.
func isOldCluster(ctx context.Context, zk *zkmeta.Client, dirs storage.Directories) (bool, error) {
	isMarked, err := zk.Cluster.HasNewMirrorRules(ctx)
	if err != nil || isMarked {
		return false, err
	}
	brokers, _, err := zk.Brokers.List(ctx, nil)
	if err != nil {
		return false, err
	}
	hasFeature := func(b zkmeta.LiveBroker) bool { return b.Features[feature.Mirror].Max >= feature.MirrorLevel }
	if slices.ContainsFunc(brokers, hasFeature) {
		return false, nil
	}
	features, _, _, err := zk.Cluster.Feature(ctx, nil)
	if err != nil {
		return false, err
	}
	// The level outlasts a crash, and is in the backup of a running cluster. It is 0 after all brokers have stopped cleanly.
	if level := features.Gracchus[feature.Mirror]; level > 0 {
		return level < feature.MirrorLevel, nil
	}
	history, err := dirs.History()
	return history == storage.BeforeFormat10, err
}

// migrateMirror changes the settings of one mirror. It returns the removed retention, as flags of "gracchus mirror create".
func migrateMirror(settings map[string]string, mirror string) (removed []string) {
	delete(settings, mirrorconfig.Note(mirror, rulesNote))
	for _, name := range mirrorconfig.RetentionSettings() {
		key := mirrorconfig.Setting(mirror, mirrorconfig.ConfigPrefix+name)
		if value, isSet := settings[key]; isSet {
			delete(settings, key)
			settings[mirrorconfig.Note(mirror, name)] = value
			removed = append(removed, "--config "+name+"="+value)
		}
	}
	return removed
}

func logMigration(logger *slog.Logger, removed []string) {
	logger.Info("migrated a mirror; its patterns now also match names that begin with __")
	if len(removed) > 0 {
		logger.Warn("removed the retention of a mirror, which would now delete copies before the switch; "+
			"after the switch, its topics keep records at least that long; "+
			"to apply it at once, repeat gracchus mirror create with all its flags and the removed ones",
			"removed", strings.Join(removed, " "))
	}
}
