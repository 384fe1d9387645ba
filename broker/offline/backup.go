package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// This file has the commands that back up and restore a cluster's state in ZooKeeper.

// commandsInFlight is how many requests of a command may wait for ZooKeeper.
const commandsInFlight = 200

func raiseInFlight(c *session.Config) { c.MaxInFlight = max(c.MaxInFlight, commandsInFlight) }

// BackupInfo describes a backup.
type BackupInfo struct {
	Place   string // describes where the ZooKeeper is
	Cluster string // the cluster's id
	Created time.Time
	Topics  int
}

// Backup reads the cluster's state from ZooKeeper, and writes it to out. Brokers may run meanwhile.
// docs/design/stored-formats.md describes the format. After an error, out may have a part of a backup, which no restore accepts.
func Backup(ctx context.Context, settings *config.Settings, out io.Writer, logger *slog.Logger) (info BackupInfo, err error) {
	a, root, err := openWithoutChroot(ctx, settings, logger)
	defer func() { err = errors.Join(err, a.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return info, err
	}
	s, err := backup.Save(ctx, a.session, root, out)
	if errors.Is(err, backup.ErrNoCluster) {
		return info, fmt.Errorf("%w in %s", err, a.place)
	}
	if err != nil {
		return info, err
	}
	return BackupInfo{Place: a.place, Cluster: s.Cluster, Created: s.Created, Topics: s.Topics}, nil
}

// RestoreQuestion describes a backup and the cluster that it would replace. Restore passes it to the caller for
// confirmation.
type RestoreQuestion struct {
	Backup   BackupInfo
	Existing string // the id of the cluster that is there, or "" if only some of its state is left
	Topics   int    // the number of topics in the existing cluster
}

// Restore writes the content of a backup to ZooKeeper. All brokers of the cluster must be stopped. If there is a
// cluster already, Restore calls replace, and goes on if that returns nil. A cluster whose id differs from the backup's is replaced
// only if it has no topics, and if the log directories belong to the backup's cluster.
//
// Restore reads and checks the whole input before it changes anything, and keeps it in compressed form.
func Restore(
	ctx context.Context, settings *config.Settings, in io.Reader, replace func(RestoreQuestion) error, logger *slog.Logger,
) (info BackupInfo, err error) {
	s, err := backup.Read(ctx, in)
	if err != nil {
		return info, err
	}
	info = BackupInfo{Cluster: s.Cluster, Created: s.Created, Topics: s.Topics}
	z := settings.Broker().ZooKeeper
	othersCanConnect := !z.Embedded || z.EmbeddedListen != ""
	wasProtected := s.Owner != "" // ZooKeeper's ACLs gave the saved znodes to one user
	if wasProtected && !z.SetACL && othersCanConnect {
		return info, fmt.Errorf("in the backup only %s may change the znodes, "+
			"and with zookeeper.set.acl=false everybody could read passwords and change ACLs: set zookeeper.set.acl=true", s.Owner)
	}
	dirs := inspectReadable(settings.Broker()) // they show to which cluster this host belongs
	a, existing, err := openForRestore(ctx, settings, logger, backup.Survey)
	defer func() { err = errors.Join(err, a.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return info, err
	}
	info.Place = a.place
	if err := s.CheckCluster(existing, dirs); err != nil {
		return info, err
	}
	if !existing.Empty {
		if err := replace(RestoreQuestion{Backup: info, Existing: existing.Cluster, Topics: existing.Topics}); err != nil {
			return info, err
		}
	}
	return info, backup.Restore(ctx, a.session, s, existing, dirs...)
}

// inspector reads what is in ZooKeeper. [backup.Inspect] keeps all of it, which a rebuild needs. [backup.Survey] keeps only
// the znodes of the first levels, which is enough for a restore.
type inspector func(context.Context, *session.Client) (*backup.Existing, error)

// openForRestore connects to ZooKeeper and finds out what is there. The caller closes the access, also after an error.
func openForRestore(
	ctx context.Context, settings *config.Settings, logger *slog.Logger, inspect inspector,
) (a *access, existing *backup.Existing, err error) {
	a, err = openAccess(ctx, settings, storeMayBeLost, logger, raiseInFlight)
	if err != nil {
		return a, nil, err
	}
	if a.running { // a running broker has this ZooKeeper embedded
		return a, nil, fmt.Errorf("stop the broker first: a restore cannot change %s", a.place)
	}
	existing, err = inspect(ctx, a.session)
	return a, existing, err
}

// inspectReadable returns what can be read of this host's log directories. A restore needs none of them: it may
// run on another host, or beside a failed disk.
func inspectReadable(cfg *config.Broker) (all []storage.InspectedDir) {
	for _, dir := range cfg.Storage.Dirs {
		found, _ := storage.Inspect(vfs.OS(), dir) // after an error it has what was read before
		all = append(all, found)
	}
	return all
}
