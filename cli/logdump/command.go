package logdump

import (
	"bufio"
	"errors"
	"fmt"
	"math"
	"os"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/recordjson"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Command returns the commands for the files of logs.
func Command() *cobra.Command {
	log := &cobra.Command{Use: "log", Short: "Show and verify the files of a partition's log", RunE: cmdline.NeedsCommand}
	log.AddCommand(dumpCommand())
	return log
}

func dumpCommand() *cobra.Command {
	var d Dump
	var verify, batches, asJSON bool
	dump := &cobra.Command{
		Use:   "dump PATH...",
		Short: "Show and verify segment files, with their indexes and snapshots",
		Long: `Shows the batches and records of segment files, and verifies checksums, offsets, records
and indexes. PATH is a file, the directory of a partition, or a whole log directory, of
Gracchus or of Kafka. The command only reads, and the broker may run or not. In a
directory it also finds missing segments.

Records of __consumer_offsets, __transaction_state and __share_group_state are decoded.
At a damaged place it shows the cause and the first bytes, and goes on with the next
intact batch.

Exit codes: 0 all is intact, 1 something is damaged or could not be read, 2 wrong
arguments, 3 no such file.`,
		Example: `  gracchus log dump gracchus-data/orders-0/00000000000000000000.log
  gracchus log dump gracchus-data/__consumer_offsets-7 --json
  gracchus log dump /var/lib/gracchus --verify`,
		Args: cmdline.AtLeast(1, "a file or a directory"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case d.MaxBatch < 1 || d.MaxBatch > math.MaxInt32:
				return exit.Usagef("--max-batch-bytes takes 1 to %d", math.MaxInt32)
			case d.Topic != "" && !Decodes(d.Topic):
				return exit.Usagef("--topic takes %s, %s or %s",
					protocol.ConsumerOffsetsTopic, protocol.TransactionStateTopic, protocol.ShareGroupStateTopic)
			case d.From < 0:
				return exit.Usagef("--from-offset %d is no offset", d.From)
			case d.To != -1 && d.To < d.From: // -1 means that the flag is not given
				return exit.Usagef("--to-offset %d is before --from-offset %d", d.To, d.From)
			}
			switch {
			case verify:
				d.Detail = Problems
			case batches:
				d.Detail = Batches
			default:
				d.Detail = Records
			}
			if d.To < 0 {
				d.To = math.MaxInt64
			}
			return dumpPaths(cmd, &d, args, asJSON)
		},
	}
	flags := dump.Flags()
	flags.BoolVar(&verify, "verify", false, "show only what is damaged")
	flags.BoolVar(&batches, "batches", false, "show no records")
	flags.Int64Var(&d.From, "from-offset", 0, "show nothing before this `offset`")
	flags.Int64Var(&d.To, "to-offset", -1, "show nothing after this `offset`")
	flags.StringVar(&d.Topic, "topic", "", "decode records as those of this internal `topic` (default: the name of the directory says it)")
	flags.IntVar(&d.MaxBatch, "max-batch-bytes", 64<<20, "read the records of batches up to this `size`, stored and decompressed")
	flags.BoolVar(&asJSON, "json", false, "print one JSON object a line")
	return dump
}

func dumpPaths(cmd *cobra.Command, d *Dump, paths []string, asJSON bool) error {
	p := itemPrinter{recordjson.Writer{Out: bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10)}, asJSON}
	if output.IsTerminal(cmd.OutOrStdout()) || !asJSON {
		p.Printable = output.IsPrintable // people read this output, so escape the characters that are not printable
	}
	d.Show = p.print
	var errs []error
	for _, path := range paths {
		err := d.Path(path)
		if errors.Is(err, os.ErrNotExist) {
			err = exit.Errorf(exit.NotFound, "there is no file or directory %s", path)
		}
		errs = append(errs, err)
	}
	t := d.Totals
	if asJSON {
		summary := Item{Type: "summary", Fields: []Field{
			{Name: "files", Value: t.Files},
			{Name: "batches", Value: t.Batches},
			{Name: "records", Value: t.Records},
			{Name: "damaged", Value: t.Damaged},
			{Name: "unread", Value: t.Unread},
			{Name: "gaps", Value: t.Gaps},
		}}
		errs = append(errs, p.print(summary))
	}
	if err := p.Out.Flush(); err != nil {
		return err
	}
	examined := fmt.Sprintf("%s with %s", text.Count(t.Files, "file"), text.Count(t.Records, "record"))
	if t.Damaged > 0 {
		errs = append(errs, fmt.Errorf("found %s in %s; --verify shows only the damage", text.Count(t.Damaged, "damaged place"), examined))
	}
	if t.Unread > 0 {
		errs = append(errs, fmt.Errorf("%s could not be examined; the lines of the type unread say why", text.Count(t.Unread, "place")))
	}
	err := errors.Join(errs...)
	if err != nil {
		return err
	}
	if !asJSON {
		fmt.Fprintf(cmd.ErrOrStderr(), "Verified %s: nothing is damaged.\n", examined)
		if t.Gaps > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "Compaction explains %s between segments. A lost segment would look the same there; "+
				"--batches shows the lines of the type gap.\n", text.Count(t.Gaps, "gap"))
		}
	}
	return nil
}
