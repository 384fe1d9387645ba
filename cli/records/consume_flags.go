package records

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// consumeFlags says which records are read.
type consumeFlags struct {
	fromBeginning, exit  bool
	offset, since, until string
	last, max            int64
	partitions           []int32
	group, protocol      string
	queue                string
	isolation            string
	maxBatchBytes        int
	skipCommits          bool // this field and the next two have no flag; CustomConsumer explains them
	allowLeaderless      bool
	onAssigned           func() // may be nil
}

// maxLast limits --last, whose records are sorted in memory.
const maxLast = 100_000

// check refuses invalid values and combinations of flags.
func (f *consumeFlags) check(cmd *cobra.Command) error {
	changed := cmd.Flags().Changed
	var starts []string
	for _, name := range []string{"from-beginning", "offset", "since", "last"} {
		if changed(name) {
			starts = append(starts, "--"+name)
		}
	}
	choosesPlace := slices.ContainsFunc([]string{"offset", "since", "until", "last", "partition"}, changed)
	switch {
	case len(starts) > 1:
		return exit.Usagef("only one of %s can say where to begin", strings.Join(starts, ", "))
	case changed("last") && (f.last < 1 || f.last > maxLast):
		return exit.Usagef("--last %d is not accepted; it takes a number from 1 to %d", f.last, maxLast)
	case changed("max-messages") && f.max < 1:
		return exit.Usagef("--max-messages %d is not accepted; it takes a number from 1", f.max)
	case changed("max-batch-bytes") && (f.maxBatchBytes < 1 || f.maxBatchBytes > math.MaxInt32):
		return exit.Usagef("--max-batch-bytes %d is not accepted; it takes a number from 1 to %d", f.maxBatchBytes, math.MaxInt32)
	case changed("queue") && f.queue == "":
		return exit.Usagef("--queue needs the name of a share group")
	case f.queue != "" && f.group != "":
		return exit.Usagef("--group and --queue cannot be combined: a group is a consumer group or a queue")
	case changed("group-protocol") && f.group == "":
		return exit.Usagef("--group-protocol needs --group")
	case !cmdline.ContainsFold([]string{admin.ClassicGroup, admin.ConsumerGroup}, f.protocol):
		return exit.Usagef("--group-protocol %q is not accepted; it takes classic or consumer", f.protocol)
	case f.queue != "" && changed("isolation-level"):
		return exit.Usagef("all workers of a queue have one isolation level; "+
			"set it with gracchus group config %s --add-config share.isolation.level=read_committed", text.ShellWord(f.queue))
	case f.queue != "" && choosesPlace:
		return exit.Usagef("a queue goes on where it stopped; for another place use gracchus group reset-offsets, or leave out --queue")
	case f.group != "" && choosesPlace:
		return exit.Usagef("a group goes on where it stopped; for another place use gracchus group reset-offsets, or leave out --group")
	}
	for _, name := range []string{"offset", "since", "until"} {
		if changed(name) && cmd.Flags().Lookup(name).Value.String() == "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: --%s is empty, so it has no effect.\n", name)
		}
	}
	if err := checkPeriod(f.since, f.until, time.Now(), cmd.ErrOrStderr()); err != nil {
		return err
	}
	switch strings.ToLower(f.isolation) {
	case "read_committed", "read_uncommitted":
		return nil
	}
	return exit.Usagef("--isolation-level %q is not accepted; it takes read_uncommitted or read_committed", f.isolation)
}

func (f *consumeFlags) readsCommitted() bool { return strings.EqualFold(f.isolation, "read_committed") }

// brokerAssigns reports whether the group uses the consumer protocol (KIP-848), in which the broker assigns the partitions.
func (f *consumeFlags) brokerAssigns() bool {
	return strings.EqualFold(f.protocol, admin.ConsumerGroup)
}

func (f *consumeFlags) reader(cmd *cobra.Command, cl *client.Client) *records.Reader {
	warn := func(err error) { output.Warn(cmd.ErrOrStderr(), "still trying: "+err.Error()) }
	return &records.Reader{Client: cl.Client, Committed: f.readsCommitted(), MaxBatchBytes: f.maxBatchBytes, Warn: warn}
}

// printWaitHint tells a user at a terminal why nothing is printed, if the command only waits for new records.
func (f *consumeFlags) printWaitHint(cmd *cobra.Command, p *printer, hint string) {
	choosesRange := f.fromBeginning || f.offset != "" || f.since != "" || f.until != "" || f.last != 0
	if p.isTerminal && !f.exit && !choosesRange {
		fmt.Fprintln(cmd.ErrOrStderr(), hint)
	}
}

// checkPeriod checks --since and --until, which may be empty. An empty --since counts as the time 0, in 1970.
func checkPeriod(since, until string, now time.Time, warnings io.Writer) error {
	from, err := cmdline.ParseTimeForReading("since", cmp.Or(since, "0"), now, warnings)
	if err != nil {
		return err
	}
	if until != "" {
		to, err := cmdline.ParseTimeForReading("until", until, now, warnings)
		if err != nil {
			return err
		}
		if to.Before(from) {
			fmt.Fprintf(warnings, "warning: --until %s is before --since %s, so no record is between them.\n",
				to.UTC().Format(time.RFC3339), from.UTC().Format(time.RFC3339))
		}
	}
	if timetext.IsFuture(from, now) {
		fmt.Fprintf(warnings, "warning: %s. A partition without such a record is read from its end.\n", cmdline.FutureText("since", from, now))
	}
	return nil
}
