package records

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// produceFlags says how the input becomes records.
type produceFlags struct {
	key, keySeparator, delimiter, null string
	headers                            []string
	partition                          int32
	format                             string
	acks, compression                  string
	verbose                            bool
	timer                              timerFlags // --delay and --at
	custom                             CustomProducer

	hasKey, hasPartition, hasDelimiter, hasNull bool // whether each of these flags is given
	parsedHeaders                               []kgo.RecordHeader
}

// ProduceCommand returns the command "produce".
func ProduceCommand() *cobra.Command { return CustomProducer{}.Command() }

// Command returns the command "produce", changed as custom says.
func (custom CustomProducer) Command() *cobra.Command {
	f := produceFlags{custom: custom}
	produce := &cobra.Command{
		Use:   "produce TOPIC [FILE...]",
		Short: "Write lines or files as records to a topic",
		Long: `Writes each line of standard input as a record to a topic. With FILE each whole file
is one record, byte for byte; - stands for the whole standard input. Keys choose the
partition as in Java's producers.

A line ends with LF or CR LF, which are not a part of the record. A byte order mark at
the beginning names the encoding, UTF-8 or UTF-16; the records are in UTF-8. Everything
else stays as it is. With --delimiter nothing is changed or removed but the delimiter.

--format json reads what "gracchus consume --format json" prints: also keys, headers,
timestamps, and values that are not text. It also reads what "kcat -J" prints. Only
"value":null is a tombstone. docs/reference/command-line.md lists the fields.

An empty line is an empty record. With --format json and with --key-separator, blank lines
are skipped.

-Z without a text makes empty keys and values null, as in kcat. It has no text if it is
the last argument or another flag follows it. Write a text that looks like a flag as --null=-k.

--delay and --at need a relay topic; see "gracchus relay --help". The command refuses
other topics, because their consumers would get the records at once. It does not check the
topic for -H relay.delay.ms=N.

` + exit.Help,
		Example: `  echo hello | gracchus produce greetings
  gracchus produce orders --key-separator : < orders.txt      # lines such as 17:shipped
  echo 17: | gracchus produce orders -Z -K:                   # a tombstone for the key 17
  gracchus produce images --key logo --header type=image/png logo.png
  echo remind | gracchus produce orders.in --delay 10m
  gracchus consume orders --exit --from-beginning --format json | gracchus produce copy --format json`,
		DisableFlagParsing: true, // cobra cannot parse a -Z whose text is optional, so parseProduceArgs parses the flags
	}
	c := connect.AddFlags(produce)
	c.Properties = custom.Properties
	produce.ValidArgsFunction = func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveDefault // files
		}
		return c.CompleteTopics(1)(cmd, args, begun)
	}
	produce.RunE = func(cmd *cobra.Command, args []string) error {
		args, err := parseProduceArgs(cmd, args)
		if err != nil {
			return err
		}
		if err := f.parse(cmd); err != nil {
			return err
		}
		return runProduce(cmd, c, f, args[0], args[1:])
	}
	flags := produce.Flags()
	flags.StringVarP(&f.key, "key", "k", "", "the key of all records")
	flags.StringVarP(&f.keySeparator, "key-separator", "K", "", "each line has a key in front of this `text`")
	flags.StringArrayVarP(&f.headers, "header", "H", nil, "a header of all records, as `name=value`; may be repeated")
	flags.Int32VarP(&f.partition, "partition", "p", 0, "the partition for all records (default: by key, or any)")
	flags.StringVarP(&f.delimiter, "delimiter", "D", "",
		`what ends a record, instead of a line end: a `+"`text`"+` with escapes such as \x00`)
	flags.StringVarP(&f.null, "null", "Z", "",
		"a key or value with this `text` is null; without a text, an empty one is. A null value deletes its key in compacted topics")
	flags.StringVar(&f.format, "format", "text", "the format of the lines: text or json")
	flags.StringVar(&f.acks, "acks", "", "who must have a record before it counts as written: all in-sync replicas, 1 or 0 (default all)")
	flags.StringVarP(&f.compression, "compression", "z", "", "none, gzip, snappy, lz4 or zstd (default none)")
	f.timer.add(flags)
	flags.BoolVarP(&f.verbose, "verbose", "v", false, "print the topic, partition and offset of each record")
	cmdline.CompleteFlag(produce, "acks", cmdline.Values("all", "1", "0"))
	cmdline.CompleteFlag(produce, "compression", cmdline.Values("none", "gzip", "snappy", "lz4", "zstd"))
	cmdline.CompleteFlag(produce, "format", cmdline.Values("text", "json"))
	return produce
}

func (f *produceFlags) parse(cmd *cobra.Command) (err error) {
	flags := cmd.Flags()
	f.hasKey = flags.Changed("key")
	f.hasPartition = flags.Changed("partition")
	f.hasDelimiter = flags.Changed("delimiter")
	f.hasNull = flags.Changed("null")
	f.format = strings.ToLower(f.format)
	if f.format != "text" && f.format != "json" {
		return exit.Usagef("--format %q is not accepted; it takes text or json", f.format)
	}
	f.keySeparator, err = ParseDelimiter("key-separator", f.keySeparator)
	if err != nil {
		return err
	}
	f.delimiter, err = ParseDelimiter("delimiter", f.delimiter)
	if err != nil {
		return err
	}
	switch {
	case f.hasDelimiter && f.delimiter == "":
		return exit.Usagef("--delimiter is empty; to write the whole standard input as one record, add the argument -")
	case f.hasKey && f.keySeparator != "":
		return exit.Usagef("--key is for all records and --key-separator for each; use only one of them")
	case f.hasPartition && f.partition < 0:
		return exit.Usagef("--partition %d is not accepted; it takes a number from 0", f.partition)
	case f.format == "json" && (f.keySeparator != "" || f.hasNull || f.hasDelimiter):
		return exit.Usagef("--format json has its own keys and lines; it does not go with --key-separator, --null or --delimiter")
	}
	for _, text := range f.headers {
		name, value, found := strings.Cut(text, "=")
		if !found || name == "" {
			return exit.Usagef("--header %q is not accepted; it takes name=value", text)
		}
		f.parsedHeaders = append(f.parsedHeaders, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return f.timer.parse(flags, f.parsedHeaders, time.Now())
}

// runProduce writes the input to the topic. A goroutine reads the input, so that an interrupt ends the command even while
// a read blocks.
func runProduce(cmd *cobra.Command, c *connect.Flags, f produceFlags, topic string, files []string) error {
	ctx, stop := cmdline.Interruptible(cmd)
	defer stop()
	p, err := openProducer(ctx, cmd, c, f, topic)
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return exit.Errorf(exit.Failed, "interrupted before any record was written")
	} else if err != nil {
		return err
	}
	defer p.cl.Close()
	input := make(chan inputRecord)
	go func() {
		defer close(input)
		send := func(n inputRecord) (goOn bool) {
			select {
			case input <- n:
				return n.err == nil // an error ends the input
			case <-ctx.Done():
				return false
			}
		}
		if f.custom.Records != nil {
			sendRecords(f.custom.Records(ctx), send)
			return
		}
		if len(files) > 0 {
			readFiles(cmd.InOrStdin(), files, int64(p.limit), f, send)
			return
		}
		if output.IsTerminal(cmd.InOrStdin()) {
			fmt.Fprintln(cmd.ErrOrStderr(), "Each line becomes a record. Ctrl-D ends the input.")
		}
		readLines(cmd.InOrStdin(), p.limit, f, send)
	}()
	return exit.Classify(p.run(ctx, input))
}

// sendRecords sends the records, until send returns false.
func sendRecords(records iter.Seq[*kgo.Record], send func(inputRecord) bool) {
	number := 0
	for r := range records {
		number++
		if !send(inputRecord{record: r, what: "record " + strconv.Itoa(number)}) {
			return
		}
	}
}
