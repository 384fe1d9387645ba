package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
	"github.com/gracchus-mq/gracchus/protocol"
)

// tierFlags switch tiered storage on for a topic.
type tierFlags struct {
	tiered bool          // --tiered
	local  time.Duration // --local-retention
}

func (f *tierFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.tiered, "tiered", false, "upload the segments to the brokers' remote store; this cannot be switched off")
	cmd.Flags().DurationVar(&f.local, "local-retention", 0,
		"with --tiered: the `time` for which records also stay on the brokers' disks, such as 1h")
}

// properties returns the settings that the flags mean.
func (f *tierFlags) properties(cmd *cobra.Command) ([]admin.Property, error) {
	var set []admin.Property
	if f.tiered {
		set = append(set, admin.Property{Name: remoteconfig.TopicEnable, Value: "true"})
	}
	if !cmd.Flags().Changed("local-retention") {
		return set, nil
	}
	if !f.tiered {
		return nil, exit.Usagef("--local-retention needs --tiered; the retention of other topics is their setting retention.ms")
	}
	return append(set, admin.Property{Name: admin.LocalRetentionMS, Value: strconv.FormatInt(timetext.RoundUpMS(f.local), 10)}), nil
}

// newTopicSettings returns the settings of a new topic: those of the flags, and those of --config.
func (f *tierFlags) newTopicSettings(cmd *cobra.Command, configs []string) (map[string]string, error) {
	own, err := f.properties(cmd)
	if err != nil {
		return nil, err
	}
	given, err := cmdline.ParseProperties("config", configs)
	if err != nil {
		return nil, err
	}
	given, err = admin.ParseValues(given)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, p := range given {
		values[p.Name] = p.Value
	}
	for _, p := range own {
		if other, twice := values[p.Name]; twice && !strings.EqualFold(other, p.Value) {
			return nil, exit.Usagef("--config %s=%s contradicts the flag that sets it to %s; leave out one of them", p.Name, other, p.Value)
		}
		values[p.Name] = p.Value
	}
	return values, nil
}

// explain adds advice to err, if a broker has refused the settings of these flags. The argument configure is the flag or command
// that the advice recommends for changing a setting of the topic, such as "--config".
func (f *tierFlags) explain(err error, configure string) error {
	if !f.tiered {
		return err
	}
	var remedy string
	switch {
	case errors.Is(err, explain.ErrTieringOff):
		remedy = "Start all brokers with gracchus.remote.url=s3://BUCKET/PREFIX, or with file:///PATH on one machine"
	case errors.Is(err, explain.ErrLocalRetention):
		remedy = "The local retention must not be above the total one: lower --local-retention, or raise the total with " + configure +
			" retention.ms=N (-1 is unlimited)"
	case errors.Is(err, explain.ErrTieredCompaction):
		remedy = "If the topic needs no compaction, use " + configure + " cleanup.policy=delete"
	default:
		return err
	}
	return &explain.Error{Text: strings.TrimSuffix(err.Error(), ".") + ". " + remedy, Err: err}
}

// alter switches tiered storage on for topics that exist.
func (f *tierFlags) alter(cmd *cobra.Command, c *connect.Flags, topics []string) error {
	// "topic alter" has further flags, for other changes. planFlagNames, such as --execute, belong to --replication-factor.
	for _, name := range append([]string{"partitions", "replication-factor"}, planFlagNames...) {
		if cmd.Flags().Changed(name) {
			return exit.Usagef("--%s cannot be combined with --tiered or --local-retention, which act at once", name)
		}
	}
	set, err := f.properties(cmd)
	if err != nil {
		return err
	}
	if !f.tiered { // the user has written --tiered=false
		return exit.Usagef("tiered storage cannot be switched off, because older records may be only in the remote store")
	}
	if err := cmdline.Confirm(cmd, "Tiered storage cannot be switched off again. Use it for %s?", strings.Join(topics, ", ")); err != nil {
		return err
	}
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		return explain.Each(topics, func(name string) error {
			if protocol.IsOwnTopic(name) {
				return fmt.Errorf("topic %s belongs to the brokers, and cannot be tiered", name)
			}
			// Read the settings before the change, because just afterwards a broker may still return the old ones.
			// state.Values is nil if the user is not allowed to read them.
			change := admin.ConfigChange{Resource: admin.TopicResource(name), Set: set}
			state := change.StateForWarnings(ctx, cl.Client.Client)
			if err := change.Resource.Alter(ctx, cl, set, nil); err != nil {
				return f.explain(err, configureCommand(name))
			}
			fmt.Fprintf(cmd.OutOrStdout(), "topic %s is tiered\n", name)
			for _, warning := range change.Review(state).Warnings {
				output.Warn(cmd.ErrOrStderr(), warning)
			}
			if settings := state.Values; settings != nil {
				for _, p := range set { // apply the change to the settings that were read before it
					settings[p.Name] = admin.ConfigValue{Value: &p.Value}
				}
				printRetention(cmd.OutOrStdout(), name, settings.Text)
			}
			return nil
		})
	})
}

func configureCommand(name string) string {
	return "gracchus config alter topic " + name + " --add-config"
}

// printRetention says how long a tiered topic keeps its records. Users tend to expect that the remote store keeps them for ever.
func printRetention(out io.Writer, name string, setting func(string) string) {
	r, tiered := admin.TierRetention(setting)
	if !tiered {
		return
	}
	fmt.Fprintf(out, "  local retention: %v", r.Local)
	if r.Local == r.Total {
		fmt.Fprintf(out, ", so the disks keep all records. To free them: gracchus topic alter %s --tiered --local-retention 1h", name)
	}
	fmt.Fprintf(out, "\n  total retention: %v", r.Total)
	var unlimited []string // the settings that would lift the present limits
	if r.Total.MS >= 0 {
		unlimited = append(unlimited, "retention.ms=-1")
	}
	if r.Total.Bytes >= 0 {
		unlimited = append(unlimited, "retention.bytes=-1")
	}
	if len(unlimited) > 0 {
		fmt.Fprintf(out, ", also in the remote store. To keep records for ever: %s %s", configureCommand(name), strings.Join(unlimited, ","))
	}
	fmt.Fprintln(out)
}
