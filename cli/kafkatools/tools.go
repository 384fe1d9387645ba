// Package kafkatools emulates Kafka's commands, such as kafka-topics.sh, by running the matching commands of Gracchus.
package kafkatools

import (
	"context"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// Kafka's commands are often used in the health checks of containers, and by test tools. In the container image, those commands are
// therefore links to this program.

// kafkaTool is a command of Kafka.
type kafkaTool struct {
	valueOptions string // the names of the options that take a value, separated by spaces
	switches     string // the names of the options without a value
	// translate returns the arguments for gracchus. It returns nil if there is nothing to do.
	translate func(o *options) ([]string, error)
}

const connectionOptions = "bootstrap-server broker-list command-config producer.config consumer.config "

// tools are the commands by name, without .sh.
var tools = map[string]kafkaTool{
	"kafka-topics": {
		valueOptions: connectionOptions + "topic partitions replication-factor config",
		switches: "list create describe delete alter if-exists if-not-exists exclude-internal " +
			"under-replicated-partitions unavailable-partitions",
		translate: topicsTool,
	},
	"kafka-console-producer": {
		valueOptions: connectionOptions + "topic property compression-codec request-required-acks",
		switches:     "sync",
		translate:    producerTool,
	},
	"kafka-console-consumer": {
		valueOptions: connectionOptions + "topic property partition offset group max-messages timeout-ms isolation-level",
		switches:     "from-beginning",
		translate:    consumerTool,
	},
	"kafka-consumer-groups": {
		valueOptions: connectionOptions + "group topic to-offset shift-by to-datetime by-duration",
		switches:     "list describe delete reset-offsets members all-topics to-earliest to-latest to-current execute dry-run",
		translate:    groupsTool,
	},
	"kafka-configs": {
		valueOptions: connectionOptions + "entity-type entity-name topic broker broker-logger user client ip add-config delete-config",
		switches:     "describe alter all entity-default",
		translate:    configsTool,
	},
	"kafka-broker-api-versions": {valueOptions: connectionOptions, translate: apiVersionsTool},
	"kafka-cluster":             {valueOptions: connectionOptions, translate: clusterTool},
	"cub":                       {valueOptions: "b c", translate: readyTool},
	"kafka-storage": {
		valueOptions: "t c cluster-id config add-scram",
		switches:     "ignore-formatted standalone",
		translate:    storageTool,
	},
	"kafka-server-start":     {valueOptions: "override", switches: "daemon", translate: serverTool},
	"zookeeper-server-start": {switches: "daemon", translate: zooKeeperTool},
}

// Name returns the command of Kafka that the path of this program names, or "". For /opt/kafka/bin/kafka-topics.sh that is
// "kafka-topics".
func Name(program string) string {
	name := strings.TrimSuffix(filepath.Base(program), ".sh")
	if _, known := tools[name]; known {
		return name
	}
	return ""
}

// Command returns a command that emulates the Kafka command named by its first argument. newRoot returns a new root command.
func Command(newRoot func() *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use: "kafka-tool NAME [ARGUMENT]...", Hidden: true, DisableFlagParsing: true, Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := parseOptions(args[0], args[1:])
			if err != nil {
				return err
			}
			translated, err := tools[args[0]].translate(o)
			if err != nil {
				return err
			}
			if translated == nil { // there is nothing to do
				return nil
			}
			ctx := cmd.Context()
			root := newRoot()
			root.SetArgs(translated)
			// The --timeout-ms of kafka-console-consumer is not translated. Instead, idleWriter watches the command's output, and
			// cancels the context when nothing was printed for that long.
			if o.has("timeout-ms") {
				ms, err := strconv.ParseUint(o.get("timeout-ms"), 10, 31) // 31 bits: up to math.MaxInt32
				if err != nil {
					return exit.Usagef("--timeout-ms %q is not accepted; it takes milliseconds from 0 to %d", o.get("timeout-ms"), math.MaxInt32)
				}
				idle := &idleWriter{out: os.Stdout, limit: time.Duration(ms) * time.Millisecond}
				ctx = idle.begin(ctx)
				root.SetOut(idle)
			}
			return root.ExecuteContext(ctx)
		},
	}
}

// idleWriter ends a command that has written nothing for some time, as kafka-console-consumer does with
// --timeout-ms.
type idleWriter struct {
	out   io.Writer
	limit time.Duration
	timer *time.Timer
}

func (w *idleWriter) begin(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	w.timer = time.AfterFunc(w.limit, cancel)
	return ctx
}

func (w *idleWriter) Write(p []byte) (int, error) {
	w.timer.Reset(w.limit)
	return w.out.Write(p)
}
