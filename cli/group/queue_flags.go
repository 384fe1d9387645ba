package group

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// jobFlags are flags of the commands that configure a queue.
type jobFlags struct {
	prefetch, order, lock, ttl string
	priority                   []string
	paused                     bool
}

// add defines the flags on cmd. A word in backquotes becomes the name of the flag's value in the help.
func (f *jobFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.lock, "lock", "", "how long a worker may hold a record: a `span`, or session for as long as the worker lives")
	flags.StringVar(&f.prefetch, "prefetch", "",
		"the `number` of records that a worker may hold from each broker; auto follows its pace, and none lets its client decide")
	flags.StringVar(&f.order, "order", "", "the `order` of deliveries: key for one record of each key at a time, or none")
	flags.StringSliceVar(&f.priority, "priority", nil,
		"workers get the records of earlier `topics` first, such as urgent,normal; none turns this off")
	flags.StringVar(&f.ttl, "ttl", "", "give up records that are older than this `span`, such as 1h or 30d; none turns this off")
	flags.BoolVar(&f.paused, "paused", false, "deliver no records until gracchus group resume")
	cmdline.CompleteFlag(cmd, "lock", cmdline.Values("session", "30s", "5m", "1h"))
	cmdline.CompleteFlag(cmd, "prefetch", cmdline.Values("auto", "none", "1"))
	cmdline.CompleteFlag(cmd, "order", cmdline.Values("key", "none"))
}

// settings returns a group setting for each flag that the user has given. It parses only the durations of --lock and --ttl,
// and leaves all other checks to the brokers.
func (f *jobFlags) settings(cmd *cobra.Command) (set []admin.Property, err error) {
	changed := cmd.Flags().Changed
	if changed("lock") {
		lock, err := queues.ParseLock(f.lock)
		if err != nil {
			return nil, exit.Usagef("--lock: %w; --lock also takes session", err)
		}
		set = append(set, lock)
	}
	if changed("ttl") {
		ttl, err := queues.ParseTTL(f.ttl)
		if err != nil {
			return nil, exit.Usagef("--ttl: %w; --ttl also takes none", err)
		}
		set = append(set, ttl)
	}
	add := func(flag string, p admin.Property) {
		if changed(flag) {
			set = append(set, p)
		}
	}
	add("prefetch", admin.Property{Name: groupconfig.Prefetch, Value: f.prefetch})
	add("order", admin.Property{Name: groupconfig.Order, Value: f.order})
	add("priority", queues.Priority(f.priority))
	add("paused", admin.Property{Name: groupconfig.Paused, Value: strconv.FormatBool(f.paused)})
	return set, nil
}
