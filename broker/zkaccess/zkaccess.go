// Package zkaccess lets a command use the ZooKeeper of a broker, also an embedded one.
//
// The package is not a public API: it may change in any release.
package zkaccess

import (
	"context"
	"log/slog"

	"github.com/gracchus-mq/gracchus/broker/internal/offline"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// With calls use with the ZooKeeper of the broker that has these settings. The broker may run or not.
// It refuses a ZooKeeper that does not have the cluster of the broker's log directories.
func With(ctx context.Context, settings *config.Settings, logger *slog.Logger, use func(*zkmeta.Client) error) error {
	return offline.WithCluster(ctx, settings, logger, use)
}
