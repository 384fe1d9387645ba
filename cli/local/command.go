package local

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/cli/server"
	"github.com/gracchus-mq/gracchus/config"
)

const (
	defaultDir  = "gracchus-local"
	defaultPort = 9092
)

// Command returns the commands for a cluster on this host.
func Command() *cobra.Command {
	var cfg Config
	cmd := &cobra.Command{
		Use:   "local",
		Short: "Run three brokers on this machine, to try fail-over",
		Long: `Runs a cluster of three brokers on 127.0.0.1, until Ctrl-C. Each broker is a process
that you can stop, kill and start again from another terminal. ZooKeeper runs apart from
them, so any broker may fail. Topics get three replicas, of which two must be in sync.

Data and logs stay in ./gracchus-local. Remove that folder to begin anew.`,
		Example: `  gracchus local
  gracchus local kill 1
  gracchus local start 1
  gracchus local --brokers 4 --port 19092 --override num.partitions=6`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdline.NeedsCommand(cmd, args)
			}
			return runLocal(cmd, cfg)
		},
	}
	cmd.PersistentFlags().StringVar(&cfg.Dir, "dir", defaultDir, "the `folder` for data and logs")
	cmd.PersistentFlags().Bool("json", false, "print the brokers as JSON")
	cmd.Flags().IntVar(&cfg.Brokers, "brokers", 3, "the `number` of brokers, up to 9")
	cmd.Flags().IntVar(&cfg.Port, "port", defaultPort, "the `port` of broker 1; the other brokers and ZooKeeper get the next ones")
	cmd.Flags().StringArrayVar(&cfg.Overrides, "override", nil, "set a property of all brokers, as `name=value`; may be repeated")
	cmdline.CompleteFlag(cmd, "override", cmdline.PropertyNames)
	for action, short := range map[string]string{
		"status": "Show the brokers of the local cluster",
		"stop":   "Stop a broker of the local cluster cleanly",
		"kill":   "End a broker of the local cluster at once, as a crash does",
		"start":  "Start a broker of the local cluster again",
	} {
		cmd.AddCommand(actionCommand(action, short, &cfg.Dir))
	}
	cmd.AddCommand(brokerCommand())
	return cmd
}

// brokerCommand is "gracchus start" for the brokers of a local cluster. Such a broker stops when its standard input ends,
// so that it does not outlive the parent process, which also runs ZooKeeper.
func brokerCommand() *cobra.Command {
	cmd := server.StartCommand()
	cmd.Use = "broker"
	cmd.Hidden = true
	cmd.PreRun = func(cmd *cobra.Command, _ []string) {
		ctx, stop := context.WithCancel(cmd.Context())
		cmd.SetContext(ctx)
		go func() {
			defer stop()
			_, _ = io.Copy(io.Discard, cmd.InOrStdin())
			// ZooKeeper has ended with the parent, so the clean stop may wait in vain. Exit if it takes too long.
			time.AfterFunc(3*time.Second, func() { os.Exit(exit.Failed) })
		}()
	}
	return cmd
}

func runLocal(cmd *cobra.Command, cfg Config) error {
	switch {
	case cfg.Brokers < 1 || cfg.Brokers > 9:
		return exit.Usagef("--brokers takes 1 to 9")
	case cfg.Port < 1 || cfg.Port > 65535-cfg.Brokers: // the other brokers and ZooKeeper need the following ports
		return exit.Usagef("--port takes 1 to %d", 65535-cfg.Brokers)
	}
	for _, override := range cfg.Overrides {
		name, _, _ := strings.Cut(override, "=")
		if slices.Contains(Own(), strings.TrimSpace(name)) {
			return exit.Usagef("gracchus local sets %s itself; see --dir and --port, or use gracchus start for each broker", name)
		}
	}
	// Check the settings of broker 1 now, to report a wrong override before any process starts.
	if _, _, err := config.Load("", cfg.Properties(1)); err != nil {
		return exit.With(exit.Usage, err)
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cfg.Command = []string{program, "local", "broker"}
	cfg.Event = func(text string) {
		fmt.Fprintln(cmd.ErrOrStderr(), time.Now().Format(time.TimeOnly), output.Printable(text))
	}
	cfg.Ready = func(brokers []Status) {
		if cmdline.WantsJSON(cmd) {
			_ = json.NewEncoder(cmd.OutOrStdout()).Encode(brokers) // on one line, for a script that waits for it
			return
		}
		fmt.Fprint(cmd.OutOrStdout(), summary(cfg, brokers))
	}
	cmdline.SurviveLostReaders() // the cluster keeps running if the reader of its output ends
	return Run(cmdline.StopOnSignal(cmd.Context()), cfg)
}

// summary says where the brokers are, and what to try.
func summary(cfg Config, brokers []Status) string {
	var lines [][2]string
	var servers []string
	for _, b := range brokers {
		text := b.Address
		if b.Console != "" {
			text += "  console " + b.Console
		}
		lines = append(lines, [2]string{fmt.Sprint("Broker ", b.ID), text})
		servers = append(servers, b.Address)
	}
	dir := "" // the flag --dir for the hints, quoted for a shell
	if cfg.Dir != defaultDir {
		dir = " --dir '" + strings.ReplaceAll(cfg.Dir, "'", `'\''`) + "'"
	}
	lines = append(lines, [2]string{"Data", cfg.Dir})
	hints := [][2]string{
		{"Use it", "export " + connect.ServersVariable + "=" + strings.Join(servers, ",")},
		{"Look", "gracchus cluster"},
		{"Stop a broker", "gracchus local stop 1" + dir},
		{"Crash a broker", "gracchus local kill 1" + dir},
		{"Start it again", "gracchus local start 1" + dir},
	}
	return "\nThe cluster is ready.\n\n" + output.Columns(lines) +
		"\nIn another terminal, in this folder:\n\n" + output.Columns(hints) +
		"\nCtrl-C stops all.\n\n"
}

// actionCommand returns the command status, stop, kill or start. It sends a request to the cluster that runs in dir, and prints the
// state of the brokers afterwards.
func actionCommand(action, short string, dir *string) *cobra.Command {
	cmd := &cobra.Command{Use: action + " BROKER", Short: short, Args: cmdline.Exactly(1, "the number of a broker")}
	if action == "status" {
		cmd.Use = action
		cmd.Args = cmdline.Exactly(0, "")
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var req Request
		if len(args) > 0 {
			id, err := strconv.Atoi(args[0])
			if err != nil {
				return exit.Usagef("%q is no number of a broker; gracchus local status shows them", args[0])
			}
			req = Request{Action: action, Broker: id}
		}
		brokers, err := Ask(cmd.Context(), *dir, req)
		if errors.Is(err, ErrNotRunning) {
			return exit.With(exit.Unreachable, err)
		} else if err != nil {
			return err
		}
		table := output.NewTable(cmd.OutOrStdout(), "BROKER", "STATE", "ADDRESS", "CONSOLE", "PROCESS")
		for _, b := range brokers {
			if b.Running {
				table.Add(b.ID, "running", b.Address, b.Console, b.Process)
			} else {
				table.Add(b.ID, "stopped", b.Address, "", "")
			}
		}
		return cmdline.PrintResult(cmd, brokers, table.Print)
	}
	return cmd
}
