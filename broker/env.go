package broker

import (
	"log/slog"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
)

// Env is everything outside the process that a broker uses: the file system, the network and the log. Tests replace its parts.
type Env = hostenv.Env

// HostEnv returns the environment of this host: its file system and network.
func HostEnv(logger *slog.Logger) Env { return hostenv.New(logger) }
