package mirror

import (
	"cmp"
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
//
// A broker's own disks are a weak sign, because it may have missed the later formats. So a migration that rests on them is a "guess".
// The records that a wrong guess would delete are on disks with a later format, and their brokers undo it before they load their logs.

// The note about a mirror's rules, and its values.
const (
	rulesNote    = "rules"
	oldRules     = "earlier" // the formats 13 to 18 give it to an old mirror
	guessedRules = "guessed"
)

// An age is what the signs say about all mirrors of a cluster.
type age int

const (
	notOld age = iota
	guessedOld
	surelyOld
)

var errNoOldMirror = errors.New("no mirror is old")

// Migrate turns the retention of old mirrors into notes (mirrorconfig.Mirror.MinRetention). Call it before the broker reads its
// dynamic settings, and before it loads the logs in dirs. If a znode cannot be read, the error wraps dynconfig.ErrUnusable.
//
// One write changes all mirrors. So a crash leaves none half done, and several brokers may call Migrate at once.
func Migrate(ctx context.Context, zk *zkmeta.Client, dirs storage.Directories, logger *slog.Logger) error {
	history, err := dirs.History()
	if err != nil {
		return err
	}
	err = migrateOldMirrors(ctx, zk, history, logger)
	if err == nil && history == storage.Formats10To13 {
		err = undoGuess(ctx, zk, logger)
	}
	if malformed, ok := errors.AsType[*zkmeta.MalformedError](err); ok {
		return fmt.Errorf("%w: %w", dynconfig.ErrUnusable, malformed)
	}
	if err != nil {
		return fmt.Errorf("migrate the mirrors: %w", err)
	}
	return nil
}

func migrateOldMirrors(ctx context.Context, zk *zkmeta.Client, history storage.History, logger *slog.Logger) error {
	configs := zk.Configs.Offline() // this broker may be the first one that starts
	entity := zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	var removed map[string][]string // by mirror
	// The search is part of the update, so that it is repeated if somebody creates a mirror meanwhile.
	err := configs.Update(ctx, entity, func(settings map[string]string) error {
		mirrors := mirrorconfig.Parse(settings)
		if len(mirrors) == 0 {
			return errNoOldMirror
		}
		all, err := ageOfMirrors(ctx, zk, history)
		if err != nil {
			return err
		}
		removed = map[string][]string{}
		for name := range mirrors {
			note := mirrorconfig.Note(name, rulesNote)
			switch {
			case all == surelyOld || settings[note] == oldRules:
				delete(settings, note)
			case all == guessedOld:
				settings[note] = guessedRules
			default:
				continue
			}
			removed[name] = moveRetentionToNotes(settings, name)
		}
		if len(removed) == 0 {
			return errNoOldMirror
		}
		return nil
	})
	if errors.Is(err, errNoOldMirror) {
		return nil
	}
	if err != nil {
		return err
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

// ageOfMirrors finds out whether the cluster has last run with format 8 or 9.
func ageOfMirrors(ctx context.Context, zk *zkmeta.Client, history storage.History) (age, error) {
	isMarked, err := zk.Cluster.HasNewMirrorRules(ctx)
	if err != nil || isMarked {
		return notOld, err
	}
	brokers, _, err := zk.Brokers.List(ctx, nil)
	if err != nil {
		return notOld, err
	}
	features, _, _, err := zk.Cluster.Feature(ctx, nil)
	if err != nil {
		return notOld, err
	}
	hasFeature := func(b zkmeta.LiveBroker) bool { return b.Features[feature.Mirror].Max >= feature.MirrorLevel }
	// The level outlasts a crash, and is in the backup of a running cluster. It is 0 after all brokers have stopped cleanly.
	level := features.Gracchus[feature.Mirror]
	switch {
	case level >= feature.MirrorLevel || slices.ContainsFunc(brokers, hasFeature):
		return notOld, nil
	case level > 0:
		return surelyOld, nil
	case history == storage.BeforeFormat10:
		return guessedOld, nil
	}
	return notOld, nil
}

// moveRetentionToNotes returns the retention that it has removed, as flags of "gracchus mirror create".
func moveRetentionToNotes(settings map[string]string, mirror string) (removed []string) {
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

// undoGuess gives mirrors back the retention that a guess has taken, and keeps other brokers from guessing.
func undoGuess(ctx context.Context, zk *zkmeta.Client, logger *slog.Logger) error {
	configs := zk.Configs.Offline()
	entity := zkmeta.DefaultConfig(zkmeta.BrokerEntities)
	stored, err := configs.Get(ctx, entity)
	if err != nil || len(mirrorconfig.Parse(stored)) == 0 {
		return err
	}
	if err := zk.Cluster.MarkNewMirrorRules(ctx); err != nil {
		return err
	}
	// The update writes even without a change. So a broker that is about to guess repeats its update, and then sees the mark.
	var restored []string
	err = configs.Update(ctx, entity, func(settings map[string]string) error {
		restored = nil
		for _, name := range slices.Sorted(maps.Keys(mirrorconfig.Parse(settings))) {
			if note := mirrorconfig.Note(name, rulesNote); settings[note] == guessedRules {
				delete(settings, note)
				moveRetentionFromNotes(settings, name)
				restored = append(restored, name)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if len(restored) > 0 {
		logger.Warn("undid the migration of mirrors, because the broker that migrated them had outdated disks", "mirrors", restored)
	}
	return configs.Notify(ctx, entity) // also without a change, because an earlier start may have ended before this step
}

// moveRetentionFromNotes keeps a retention that somebody has set since the migration.
func moveRetentionFromNotes(settings map[string]string, mirror string) {
	for _, name := range mirrorconfig.RetentionSettings() {
		note, key := mirrorconfig.Note(mirror, name), mirrorconfig.Setting(mirror, mirrorconfig.ConfigPrefix+name)
		if value := cmp.Or(settings[key], settings[note]); value != "" {
			settings[key] = value
		}
		delete(settings, note)
	}
}
