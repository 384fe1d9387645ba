package offline

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/broker/internal/configs"
	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// RebuildFromLogs adds the topics, partitions and replicas that are in log directories, but not in ZooKeeper. It reads the
// log directories of the settings, and those in dirs, which may belong to other brokers. All brokers must be stopped.
// Before anything changes, it calls confirm, and goes on if that returns nil.
func RebuildFromLogs(
	ctx context.Context, settings *config.Settings, dirs []string, confirm func(place string, plan *backup.Plan) error, logger *slog.Logger,
) (err error) {
	cfg := settings.Broker()
	inspected, err := inspectDirs(cfg, dirs)
	if err != nil {
		return err
	}
	a, existing, err := openForRestore(ctx, settings, logger, backup.Inspect)
	defer func() { err = errors.Join(err, a.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return err
	}
	plan, err := backup.PlanRebuild(inspected, existing)
	if err != nil {
		return err
	}
	if err := confirm(a.place, plan); err != nil {
		return err
	}
	if plan.IsEmpty() {
		return nil
	}
	// If this process runs as root, remember which system users own the directories. Rewritten files are handed back to them below.
	owners := ownersOf(slices.Concat(cfg.Storage.Dirs, dirs))
	tiered := tieredTopics(inspected)
	configOf := func(topic string) map[string]string { return rebuiltConfig(settings, topic, tiered[topic]) }
	err = plan.Rebuild(ctx, a.session, vfs.OS(), configOf)
	// The plan renames a topic whose name is taken, and From has its old name. A renaming rewrites the checkpoint files, which must
	// not end up belonging to root.
	renamed := slices.ContainsFunc(plan.Topics, func(t backup.PlannedTopic) bool { return t.From != "" })
	if renamed {
		err = errors.Join(err, owners.giveFiles(storage.CheckpointFiles()...))
	}
	return err
}

// inspectDirs reads the log directories of the settings, and then the other directories, which the user has named.
func inspectDirs(cfg *config.Broker, others []string) (all []storage.InspectedDir, err error) {
	for _, dir := range cfg.Storage.Dirs {
		found, err := inspectDir(dir, cfg.ID)
		// If the user has named directories, the command may be running on a host that lacks those of the settings.
		if len(others) > 0 && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, found)
	}
	for _, dir := range others {
		const unknownBroker = -1
		found, err := inspectDir(dir, unknownBroker)
		if err != nil {
			return nil, err
		}
		all = append(all, found)
	}
	return all, nil
}

// inspectDir reads a log directory. assumedBroker counts if the directory does not say to which broker it belongs.
func inspectDir(dir string, assumedBroker int32) (storage.InspectedDir, error) {
	found, err := storage.Inspect(vfs.OS(), dir)
	if found.BrokerID < 0 {
		found.BrokerID = assumedBroker
	}
	return found, err
}

func tieredTopics(dirs []storage.InspectedDir) map[string]bool {
	tiered := map[string]bool{}
	for _, d := range dirs {
		for _, p := range d.Partitions {
			tiered[p.Topic] = tiered[p.Topic] || p.Tiered
		}
	}
	return tiered
}

// rebuiltConfig returns the configuration for a topic whose own configuration is lost. An ordinary topic keeps all its
// records, because the default retention could delete records that the operator still needs.
func rebuiltConfig(settings *config.Settings, topic string, tiered bool) map[string]string {
	cfg := settings.Broker()
	if internal, ok := coordinators.InternalTopic(cfg, topic); ok {
		return internal.Configs
	}
	if tiered && cfg.Remote != nil {
		return configs.KeepEverythingTiered(settings)
	}
	return configs.KeepEverything()
}
