package group

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

// letterFilterFlags are the flags that choose which dead letters are sent back to their queue.
type letterFilterFlags struct {
	key, since, until    string
	partition            int32
	fromOffset, toOffset int64
}

func (f *letterFilterFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.key, "key", "", "send only the letters with this `key`")
	flags.Int32Var(&f.partition, "partition", 0, "send only the letters in partition `N` of the dead letter topic")
	flags.Int64Var(&f.fromOffset, "from-offset", 0, "send only the letters from this `offset` of the dead letter topic on")
	flags.Int64Var(&f.toOffset, "to-offset", 0, "send only the letters up to and including this `offset` of the dead letter topic")
	flags.StringVar(&f.since, "since", "", "send only the letters that were written at this `time` or later")
	flags.StringVar(&f.until, "until", "", "send only the letters that were written before this `time`")
}

// parse turns the flags into a filter. A flag that is not given leaves its field nil or zero, which matches all letters.
func (f *letterFilterFlags) parse(cmd *cobra.Command) (filter deadletters.Filter, err error) {
	given := cmd.Flags().Changed
	if f.partition < 0 || f.fromOffset < 0 || f.toOffset < 0 {
		return filter, exit.Usagef("--partition, --from-offset and --to-offset take a number from 0")
	}
	if given("key") {
		filter.Key = append([]byte{}, f.key...) // not nil, even for an empty key
	}
	if given("partition") {
		filter.Partition = &f.partition
	}
	if given("from-offset") {
		filter.FromOffset = &f.fromOffset
	}
	if given("to-offset") {
		filter.ToOffset = &f.toOffset
	}
	now := time.Now()
	if given("since") {
		filter.Since, err = cmdline.ParseTimeForChange("since", f.since, now, cmd.ErrOrStderr())
		if err != nil {
			return filter, err
		}
	}
	if given("until") {
		filter.Before, err = cmdline.ParseTimeForChange("until", f.until, now, cmd.ErrOrStderr())
	}
	return filter, err
}
