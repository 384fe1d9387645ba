package broker

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/internal/heap"
	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/sysmon"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// RunOptions has the optional callbacks of Run. They do not get the Broker, because a package that uses this type compiles the
// generic code of all its parts again.
type RunOptions struct {
	Starting func(progress func() string) // called before the start, with [Broker.Progress]
	Ready    func(Info)                   // called when the broker serves clients
	// RefusedSecrets returns the changed Kubernetes Secrets that the broker's pod could not apply. The broker calls it when it is
	// asked for its problems, and reports each Secret as one.
	RefusedSecrets func() []diagnose.RefusedSecret
}

// Run starts a broker on this host, and stops it when ctx ends. It returns nil after a clean
// stop. An error means that the broker could not start, could not stop cleanly, or had to stop
// because of a failure.
//
// report has the warnings and notes from config.Load, which Run logs.
//
// Run assumes that the broker is the main task of the process: it tunes the garbage collector, and sets the process-wide
// limits for decompression. Use New to run a broker beside something else.
func Run(ctx context.Context, settings *config.Settings, report config.Report, logger *slog.Logger, options RunOptions) error {
	env := HostEnv(logger)
	heapBytes, endStartupTuning := heap.Limit(logger, heap.Available)
	env.HeapBytes = heapBytes
	limitProcessors(heapBytes, logger)
	sysmon.Enable() // keeps the Go runtime's monitoring thread awake under load, which saves CPU time
	logReport(logger, report)
	b, err := New(settings, env)
	if err != nil {
		return err
	}
	record.SetDecompressors(b.parts.sizes.SpareCores())
	record.SetDecompressedBytes(b.parts.sizes.DecompressedBytes())
	b.parts.refusedSecrets = options.RefusedSecrets
	b.parts.crash = func(user string) { crashProcess(b.parts.logger, user) }
	if options.Starting != nil {
		options.Starting(b.Progress)
	}
	if err := b.Start(ctx); err != nil {
		cancelled := ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)))
		if cancelled { // the caller has asked for a stop during the start, which is no failure
			logger.Info("stopped before it was ready", "while", err)
			return nil
		}
		return err
	}
	logAssumed(logger, report, b.parts.zkConnection.IsAlone())
	b.parts.budgets.WarnOfSettingsAbove(heapBytes, logger)
	announcing, stopAnnouncing := context.WithCancel(ctx)
	defer stopAnnouncing()
	b.announceReady(announcing, report, logger)
	endStartupTuning() // the garbage collector now gets its settings for a running broker
	if options.Ready != nil {
		options.Ready(b.Info())
	}
	return b.serveAndStop(ctx, logger)
}

// limitProcessors lets Go use only as many processors as the heap has room for.
func limitProcessors(heapBytes int64, logger *slog.Logger) {
	available := sysmon.Processors()
	most := sizing.Of(heapBytes, available).MaxCores()
	sysmon.LimitProcessors(most)
	if most < available {
		logger.Info("the broker uses only some of the cores, because each needs memory; with 1 GiB it uses all", "used", most, "cores", available)
	}
}

// serveAndStop waits until ctx ends or the broker fails, and then stops the broker.
func (b *Broker) serveAndStop(ctx context.Context, logger *slog.Logger) error {
	var failure error
	select {
	case <-ctx.Done():
		logger.Info("stopping")
	case failure = <-b.Failed():
		logger.Error("stopping, because the broker cannot go on", "err", failure)
	}
	hostenv.NotifySystemd(logger, daemon.SdNotifyStopping)
	began := time.Now()
	if err := b.Stop(context.WithoutCancel(ctx)); err != nil {
		return errors.Join(failure, err)
	}
	logger.Info("stopped", "took", time.Since(began).Round(time.Millisecond))
	return failure
}
