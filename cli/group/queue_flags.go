package group

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// jobFlags are the flags that say which worker gets which job, and for how long.
type jobFlags struct {
	prefetch, order, lock, ttl string
	priority                   []string
	paused                     bool
}

func (f *jobFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.lock, "lock", "", "how long a worker may hold a record: a `span`, or session for as long as the worker lives")
	flags.StringVar(&f.prefetch, "prefetch", "", "the `number` of records that a worker may hold from each broker; auto follows its pace, and none lets its client decide")
	flags.StringVar(&f.order, "order", "", "the `order` of deliveries: key for one record of each key at a time, or none")
	flags.StringSliceVar(&f.priority, "priority", nil, "workers get the records of earlier `topics` first, such as urgent,normal; none turns this off")
	flags.StringVar(&f.ttl, "ttl", "", "give up records that are older than this `span`, such as 1h or 30d; none turns this off")
	flags.BoolVar(&f.paused, "paused", false, "deliver no records until gracchus group resume")
	cmdline.CompleteFlag(cmd, "lock", cmdline.Values("session", "30s", "5m", "1h"))
	cmdline.CompleteFlag(cmd, "prefetch", cmdline.Values("auto", "none", "1"))
	cmdline.CompleteFlag(cmd, "order", cmdline.Values("key", "none"))
}

// settings returns the settings that the flags give. The brokers check the values.
func (f *jobFlags) settings(cmd *cobra.Command) (set []admin.Property, err error) {
	add := func(flag, name, value string) {
		if cmd.Flags().Changed(flag) {
			set = append(set, admin.Property{Name: name, Value: value})
		}
	}
	if f.lock == "session" || f.lock == "timed" {
		add("lock", groupconfig.Lock, f.lock)
	} else if cmd.Flags().Changed("lock") {
		ms, err := cmdline.SpansFlag("lock", []string{f.lock})
		if err != nil {
			return nil, exit.Usagef("%w; --lock also takes session", err)
		}
		add("lock", groupconfig.LockDuration, ms)
	}
	ttl := "0"
	if cmd.Flags().Changed("ttl") && f.ttl != "none" {
		if ttl, err = cmdline.SpansFlag("ttl", []string{f.ttl}); err != nil {
			return nil, exit.Usagef("%w; --ttl also takes none", err)
		}
	}
	add("ttl", groupconfig.MessageTTL, ttl)
	add("prefetch", groupconfig.Prefetch, f.prefetch)
	add("order", groupconfig.Order, f.order)
	add("priority", groupconfig.TopicPriority, strings.Join(unlessNone(f.priority), ","))
	add("paused", groupconfig.Paused, strconv.FormatBool(f.paused))
	return set, nil
}

// unlessNone returns the values of a list flag, or nil if its only value is "none".
func unlessNone(values []string) []string {
	if len(values) == 1 && values[0] == "none" {
		return nil
	}
	return values
}
