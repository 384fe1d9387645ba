package doctor

import (
	"cmp"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/sys/service"
)

// MigrationCommand returns the command "check-migration".
func MigrationCommand() *cobra.Command {
	var files, overrides []string
	var zooKeeper, clientFile string
	var toKafka bool
	cmd := &cobra.Command{
		Use: "check-migration [--config server.properties]... " +
			"[--zookeeper HOST:PORT/PATH] [--command-config FILE] [--to-kafka] [--json]",
		DisableFlagsInUseLine: true,
		Short:                 "Find out what of a Kafka cluster would not work with Gracchus",
		Long: `Finds out what of a running Kafka cluster would not work with Gracchus, and
why. It changes nothing.

It looks at the server.properties of brokers, at what the cluster has in
ZooKeeper, and asks each running broker for its release and its settings. Give it
the files of all brokers, if they differ. They also say how to reach ZooKeeper,
and --zookeeper can name another address.

If brokers want TLS or authentication, --command-config has the properties of a client.

Before you go back to Kafka, add --to-kafka. The command then also reports what
Kafka 3.9 does not have: relay topics and their pending records, groups with the
consumer protocol, streams groups, share groups, the settings of groups, and ACLs for
networks. For tiered topics, it lists the properties that Kafka needs instead of
gracchus.remote.url.

docs/reference/doctor.md lists all checks.

Exit codes:

  0   the brokers can be replaced
  1   ZooKeeper cannot be read
  2   the arguments are wrong
  10  there are only warnings
  11  something would not work`,
		Example: `  gracchus check-migration --config /etc/kafka/server.properties
  gracchus check-migration --zookeeper zk1:2181,zk2:2181/kafka --config broker1.properties --config broker2.properties
  gracchus check-migration --config server.properties --command-config admin.properties --json`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if zooKeeper != "" {
				overrides = append(overrides, "zookeeper.connect="+zooKeeper)
			}
			files = append(files, args...) // also accept files without --config, as other commands do
			if len(files) == 0 && zooKeeper == "" {
				return exit.Usagef("say which cluster to examine: --config with the server.properties of a broker, or --zookeeper")
			}
			cfg, err := readMigrationConfig(files, overrides)
			if err != nil {
				return err
			}
			const noBootstrapServers = "" // the addresses of the brokers come from ZooKeeper
			cfg.Client, err = client.Load(noBootstrapServers, cmp.Or(clientFile, os.Getenv(connect.FileVariable)))
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			cfg.ToKafka = toKafka
			cfg.Logger = cmdline.ErrorLog()
			ctx, cancel := progress.WithTimeout(cmd.Context(), 5*time.Minute) // each report of progress restarts this timeout
			defer cancel()
			ctx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
			report, err := ExamineMigration(ctx, cfg)
			erase()
			if err != nil {
				return err
			}
			return printReport(cmd, report)
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&files, "config", nil, "the server.properties `file` of a broker; may be repeated")
	flags.StringVar(&zooKeeper, "zookeeper", "", "`address` of ZooKeeper with the cluster's path, instead of zookeeper.connect")
	flags.StringVar(&clientFile, "command-config", "",
		"a `file` with the properties of Kafka's clients, for TLS and authentication (default $"+connect.FileVariable+")")
	flags.BoolVar(&toKafka, "to-kafka", false, "also report what would not work after going back to Kafka")
	flags.Bool("json", false, "print the findings as JSON")
	cmdline.AddOverrides(cmd, &overrides)
	return cmd
}

// readMigrationConfig reads the server.properties files of brokers, and collects what Gracchus would refuse or ignore in them.
// The first file that is usable says how to reach ZooKeeper.
func readMigrationConfig(files, overrides []string) (MigrationConfig, error) {
	m := MigrationConfig{Files: map[string]*config.Settings{}}
	const noFile = "" // with this name, config.Check takes only the overrides
	if len(files) == 0 {
		files = []string{noFile}
	}
	for _, file := range files {
		// refusals lists the properties with which Gracchus would not start. settings has the rest of the file, or is nil if Gracchus
		// would not start even without those properties.
		settings, report, refusals, err := config.Check(file, overrides)
		if err != nil {
			return m, exit.With(exit.Usage, err)
		}
		m.Refused = appendFindings(m.Refused, file, refusals...)
		if settings != nil && file != noFile {
			// Find the log directories that Gracchus could not use as a systemd service, such as those in /tmp.
			unusable := service.Unusable(settings.Broker().Storage.Dirs, file)
			m.Directories = appendFindings(m.Directories, file, unusable...)
		}
		if len(refusals) == 0 && file != noFile { // Gracchus accepts this file as it is
			m.Files[file] = settings
		}
		m.Ignored = append(m.Ignored, report.Ignored...)
		m.Ignored = append(m.Ignored, report.Unknown...)
		if m.Settings == nil {
			m.Settings = settings
		}
	}
	if m.Settings == nil { // no file was usable, so m.Refused has at least one reason
		return m, exit.Usagef("cannot find ZooKeeper with these settings: %s", m.Refused[0].Text)
	}
	return m, nil
}
