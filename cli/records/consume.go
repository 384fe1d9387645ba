// Package records has the commands "produce" and "consume". They use package admin/records, whose Reader fetches spans of offsets.
// If a span's End is records.Follow, the reading never ends.
package records

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// ConsumeCommand returns the command "consume".
func ConsumeCommand() *cobra.Command { return CustomConsumer{}.Command() }

// Command returns the command "consume", changed as custom says.
func (custom CustomConsumer) Command() *cobra.Command {
	f := consumeFlags{skipCommits: custom.SkipCommits, allowLeaderless: custom.AllowLeaderless, onAssigned: custom.Assigned}
	var format, delimiter string
	var decoding decodeFlags
	consume := &cobra.Command{
		Use:   "consume TOPIC...",
		Short: "Print the records of topics",
		Long: `Prints the records of topics. Without other flags it waits for new ones, until Ctrl-C.
With --exit it ends when it has all records that are there now; a member of a group
ends after 5 seconds without a record. A group goes on from its committed offsets. Where
it has none, it begins with new records, or with the oldest for --from-beginning and --exit.
If the brokers lack the protocol of --group-protocol, the exit code is 1.

With --queue it is a worker of a queue (a share group), which begins and ends in the same way.
It acknowledges each record after it has printed it, and gives the others back. A record in
a pipe counts as printed, so use --max-messages and not head. A job that must survive the
failure of its program needs a worker that acknowledges it afterwards.

Formats:
  value  only the value of each record, unchanged, with a line end behind it
  text   on one line, with tabs between them: partition, offset, time, key, value and
         headers. Special characters are escaped, and - stands for no key or no value
  json   one JSON object a line; "gracchus produce --format json" reads it

With --schema-registry, Avro, Protobuf and JSON Schema records in Confluent's framing are printed
as JSON. schema.registry.url in the file of --command-config does the same on a terminal, and with
--decode also in a pipe. A record that cannot be decoded is printed as it is, with a warning, and
the exit code is 1.

Times are ` + timetext.TimeHelp + `.

` + exit.Help,
		Example: `  gracchus consume orders --from-beginning --exit
  gracchus consume orders --last 10 --format text
  gracchus consume orders --since 1h --exit --format json | jq .value
  gracchus consume images --partition 0 --offset 3 --max-messages 1 --delimiter '' > logo.png
  gracchus consume orders --last 10 --schema-registry http://localhost:8081
  gracchus consume orders --group billing
  gracchus consume jobs --queue workers`,
		Args: cmdline.AtLeast(1, "the name of a topic"),
	}
	c := connect.AddFlags(consume)
	c.Properties = custom.Properties
	consume.ValidArgsFunction = c.CompleteTopics(0)
	consume.RunE = func(cmd *cobra.Command, args []string) error {
		if err := f.check(cmd); err != nil {
			return err
		}
		recordEnd, err := ParseDelimiter("delimiter", delimiter)
		if err != nil {
			return err
		}
		showTopic := len(args) > 1
		p, err := newPrinter(cmd.OutOrStdout(), format, recordEnd, showTopic)
		if err != nil {
			return err
		}
		p.custom = custom.Output
		if cmd.Flags().Changed("max-messages") {
			p.left = &f.max // the printer counts it down, and then ends the reading with ErrMaxMessages
		}
		ctx, stop := cmdline.Interruptible(cmd)
		defer stop()
		p.decoder, err = decoding.decoder(ctx, cmd, c, p.isTerminal)
		if err != nil {
			return err
		}
		defer p.decoder.close()
		return f.consume(ctx, cmd, c, args, p)
	}
	flags := consume.Flags()
	flags.BoolVar(&f.fromBeginning, "from-beginning", false, "begin with the oldest record")
	flags.StringVarP(&f.offset, "offset", "o", "",
		"begin at this `offset`, or earliest, latest, or -N for N records before the end of each partition")
	flags.StringVar(&f.since, "since", "", "begin with the first record since this `time`")
	flags.StringVar(&f.until, "until", "", "end before the first record since this `time`")
	flags.Int64Var(&f.last, "last", 0, "begin with the newest `N` records of all partitions together")
	flags.BoolVarP(&f.exit, "exit", "e", false,
		"end when all records that are there now are read; begins with the oldest unless told otherwise")
	flags.Int64VarP(&f.max, "max-messages", "c", 0, "end after `N` records")
	flags.Int32SliceVarP(&f.partitions, "partition", "p", nil, "only this `partition`; may be repeated")
	flags.StringVarP(&f.group, "group", "g", "", "read as a member of this consumer `group`, and commit what was printed")
	flags.StringVar(&f.protocol, "group-protocol", admin.ClassicGroup,
		"the `protocol` of --group: classic, or consumer, with which the broker assigns the partitions")
	flags.StringVar(&f.queue, "queue", "", "read as a worker of this share `group`, and acknowledge what was printed")
	flags.StringVar(&f.isolation, "isolation-level", "read_uncommitted", "read_committed leaves out records of open and aborted transactions")
	flags.IntVar(&f.maxBatchBytes, "max-batch-bytes", 0,
		"decompress a batch to at most `N` bytes (default 32 MiB, or twice max.message.bytes of the topic)")
	flags.StringVarP(&format, "format", "f", "value", "value, text or json")
	flags.StringVarP(&delimiter, "delimiter", "D", `\n`, "what follows each record in the formats value and text")
	decoding.add(flags)
	cmdline.CompleteFlag(consume, "group", c.CompleteGroups(0))
	cmdline.CompleteFlag(consume, "format", cmdline.Values("value", "text", "json"))
	cmdline.CompleteFlag(consume, "isolation-level", cmdline.Values("read_uncommitted", "read_committed"))
	cmdline.CompleteFlag(consume, "offset", cmdline.Values("earliest", "latest"))
	cmdline.CompleteFlag(consume, "queue", c.CompleteQueues(0))
	cmdline.CompleteFlag(consume, "group-protocol", cmdline.Values(admin.ClassicGroup, admin.ConsumerGroup))
	return consume
}

// consume reads the topics in the way that the flags select, and prints their records.
func (f consumeFlags) consume(ctx context.Context, cmd *cobra.Command, c *connect.Flags, topics []string, p *printer) error {
	run := consumePartitions
	switch {
	case f.group != "":
		run = consumeGroup
	case f.queue != "":
		run = consumeQueue
	}
	// After Ctrl-C, the function below gets a short time to finish. If it is still blocked then, the command fails with this text.
	return cmdline.AbandonAfterSignal(ctx, "the last records may be incomplete, and a group may get them again", func() error {
		err := run(ctx, cmd, c, f, topics, p)
		isInterrupted := ctx.Err() != nil && errors.Is(err, context.Canceled)
		if isInterrupted || errors.Is(err, ErrMaxMessages) {
			err = nil // the user has ended it
		}
		var flushErr error
		// A worker of a queue needs no final flush, which could block: it has flushed each record before acknowledging it.
		if f.queue == "" {
			flushErr = p.flush()
		}
		if err := errors.Join(err, flushErr); err != nil {
			return exit.Classify(err)
		}
		return exit.Classify(p.decoder.result()) // an error if some records could not be decoded
	})
}

// ErrMaxMessages ends the reading after --max-messages.
var ErrMaxMessages = errors.New("all records that were asked for are printed")
