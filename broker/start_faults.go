package broker

import (
	"context"
	"log/slog"
	"os"

	"github.com/gracchus-mq/gracchus/broker/internal/faults"
)

// startFaults reads the faults that tests have ordered, such as lost responses, if the settings allow any.
func (p *parts) startFaults(ctx context.Context) error {
	if !p.cfg.AllowsFaults {
		return nil
	}
	p.faults = faults.NewList(p.zk.Faults, p.zkConnection.IsLost, p.logger)
	p.zkConnection.OnSession(p.faults.OnSession)
	return p.faults.Start(ctx)
}

// crashExitCode is what a shell reports after kill -9.
const crashExitCode = 137

// crashProcess ends the process at once. It sends no SIGKILL, because the first process of a container cannot send that to itself.
func crashProcess(logger *slog.Logger, user string) {
	logger.Warn("crashing, because a client has ordered that fault", "user", user)
	os.Exit(crashExitCode)
}
