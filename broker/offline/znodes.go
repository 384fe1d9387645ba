package offline

import (
	"context"
	"errors"
	"log/slog"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// ReadZnodes returns the data of all znodes of a cluster by their paths. place says where the ZooKeeper is, for messages.
// ReadZnodes changes nothing, so it is safe while brokers run.
func ReadZnodes(ctx context.Context, settings *config.Settings, logger *slog.Logger) (place string, znodes map[string][]byte, err error) {
	a, root, err := openWithoutChroot(ctx, settings, logger)
	defer func() { err = errors.Join(err, a.close(context.WithoutCancel(ctx))) }()
	if err != nil {
		return "", nil, err
	}
	znodes = map[string][]byte{}
	err = backup.Walk(ctx, a.session, root, func(n backup.Node) { znodes[n.Path] = n.Data })
	return a.place, znodes, err
}

// openWithoutChroot connects to the cluster's ZooKeeper. The session has no chroot, because it would create that znode if it is missing.
// The chroot is returned as root instead, and the caller must put it before each path. The caller closes a, also after an error.
func openWithoutChroot(ctx context.Context, settings *config.Settings, logger *slog.Logger) (a *access, root string, err error) {
	a, err = openAccess(ctx, settings, storeRequired, logger, func(c *session.Config) {
		root = c.Chroot
		c.Chroot = ""
		raiseInFlight(c)
	})
	return a, root, err
}
