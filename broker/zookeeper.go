package broker

import (
	"context"
	"log/slog"

	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
)

// RunZooKeeper runs the built-in ZooKeeper without a broker until ctx ends. It listens at host:port and
// keeps its data in a directory. Everybody who reaches the address can use it.
func RunZooKeeper(ctx context.Context, listen, dir string, logger *slog.Logger) error {
	return zookeeper.RunStandalone(ctx, listen, dir, logger)
}
