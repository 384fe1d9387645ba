// Package server has the commands that run a broker or a ZooKeeper, and those that look after a broker on the same host.
package server

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// StartCommand returns the command "start".
func StartCommand() *cobra.Command { return startCommand(broker.RunOptions{}) }

// PodStartCommand returns the command "start" for a pod of the Helm chart. Its broker reports the refused Secrets as problems.
func PodStartCommand(refused func() []diagnose.RefusedSecret) *cobra.Command {
	return startCommand(broker.RunOptions{RefusedSecrets: refused})
}

func startCommand(options broker.RunOptions) *cobra.Command {
	var topics []string
	var flags cmdline.Settings
	var logLevel slog.Level
	var format logFormat
	start := &cobra.Command{
		Use:                   "start [server.properties] [--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "Run a broker until SIGTERM or SIGINT",
		Long: `Runs a broker with a server.properties file. The properties are Kafka's.

Without a file, the broker listens only on 127.0.0.1:9092, keeps its data in
./gracchus-data and runs a ZooKeeper inside its own process. With a file, set
zookeeper.connect to the address of your ZooKeeper, or to "embedded" to run it
inside the broker.

For three brokers on this machine, see "gracchus local".

The log goes to standard error. If that is a terminal, the broker prints a
summary of its start instead, and then a short form of the log.

SIGTERM and SIGINT stop the broker cleanly. A second signal stops it at once.
Closing the terminal (SIGHUP) also stops it cleanly, unless it runs under nohup.`,
		Example: `  gracchus start
  gracchus start --topic orders:3 --topic payments
  gracchus start --override listeners=PLAINTEXT://:9092 --override log.dirs=/var/lib/gracchus
  gracchus start server.properties --override broker.id=2`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(topics) > 0 {
				flags.Overrides = append(flags.Overrides, "gracchus.create.topics="+strings.Join(topics, ","))
			}
			err := startBroker(cmd, &flags, cmdline.FileArgument(args, 0), format, logLevel, options)
			if err != nil && format == jsonLog { // each line of the output is JSON, also the last one
				logger := slog.New(format.handler(cmd.ErrOrStderr(), slog.LevelError))
				logger.Error(text.OneLine(err))
				return &exit.Error{Code: exit.Failed} // only the exit code, because the error is printed already
			}
			return err
		},
	}
	flags.Add(start)
	start.Flags().StringArrayVar(&topics, "topic", nil, "create this `topic` before the broker is ready, unless it exists: "+
		"orders, orders:3 with 3 partitions, or orders:3:2 with 2 replicas; may be repeated")
	start.Flags().TextVar(&logLevel, "log-level", slog.LevelInfo, "the lowest `level` to log: debug, info, warn or error")
	start.Flags().Var(&format, "log-format", "log all events as text or json, also in a terminal")
	noFiles := cobra.ShellCompDirectiveNoFileComp
	cmdline.CompleteFlag(start, "log-level", cobra.FixedCompletions([]string{"debug", "info", "warn", "error"}, noFiles))
	cmdline.CompleteFlag(start, "log-format", cobra.FixedCompletions([]string{string(textLog), string(jsonLog)}, noFiles))
	return start
}

// startBroker runs a broker. format is "" without the flag --log-format.
//
// The settings may be those of a Kafka node that is only a KRaft controller. Gracchus uses ZooKeeper instead of KRaft, so
// startBroker then runs a ZooKeeper. flags.Load reports that case as the error OnlyZooKeeper.
func startBroker(
	cmd *cobra.Command, flags *cmdline.Settings, file string, format logFormat, logLevel slog.Level, options broker.RunOptions,
) error {
	settings, report, err := flags.Load(file)
	var onlyZooKeeper *config.OnlyZooKeeper
	if err != nil && !errors.As(err, &onlyZooKeeper) {
		return err
	}
	cmdline.SurviveLostReaders() // ignores SIGPIPE, so that the broker outlives the reader of its log
	ctx := cmdline.StopOnSignal(cmd.Context())
	out := cmd.ErrOrStderr()
	if onlyZooKeeper != nil {
		return broker.RunZooKeeper(ctx, onlyZooKeeper.Listen, onlyZooKeeper.Dir, slog.New(format.handler(out, logLevel)))
	}
	canShowProgress := output.IsTerminal(out) && os.Getenv("TERM") != "dumb" // a dumb terminal cannot erase a line
	if format != "" || !canShowProgress {
		return startWithLog(ctx, slog.New(format.handler(out, logLevel)), settings, report, options)
	}
	whileStarting := slog.LevelWarn // the lowest level that is shown beside the progress
	if cmd.Flags().Changed("log-level") {
		whileStarting = logLevel
	}
	return startOnScreen(ctx, output.NewScreen(out, whileStarting), settings, report, logLevel, options)
}

// startWithLog runs a broker that prints only its log. The summary is one line of it.
func startWithLog(ctx context.Context, logger *slog.Logger, settings *config.Settings, report config.Report, options broker.RunOptions) error {
	options.Ready = func(info broker.Info) { newSummary(info, settings.Broker(), program(os.Args[0])).log(logger) }
	return broker.Run(ctx, settings, report, logger, options)
}

// startOnScreen runs a broker for a person at a terminal. It shows the progress of the start, then a summary, and then the log
// at laterLevel. If ctx ends during the start, it switches to the log at once.
func startOnScreen(
	ctx context.Context, s *output.Screen, settings *config.Settings, report config.Report, laterLevel slog.Level, options broker.RunOptions,
) error {
	context.AfterFunc(ctx, func() { s.ShowLog(laterLevel) })
	starting, endProgress := context.WithCancel(ctx)
	var showingProgress sync.WaitGroup
	defer showingProgress.Wait()
	defer endProgress()
	options.Starting = func(progress func() string) { showingProgress.Go(func() { s.Follow(starting, progress) }) }
	options.Ready = func(info broker.Info) {
		endProgress()
		showingProgress.Wait()
		s.Print(newSummary(info, settings.Broker(), program(os.Args[0])).text())
		s.ShowLog(laterLevel)
	}
	return broker.Run(ctx, settings, report, slog.New(s.Handler()), options)
}
