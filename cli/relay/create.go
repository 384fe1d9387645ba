package relay

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/relays"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

type createFlags struct {
	size                                    newtopic.Size
	routes, configs, checkBackoff           []string
	checks                                  bool
	checkTopic, failedTopic, alternateTopic string
	delay, maxDelay, dedupWindow            string
	checkMax, maxPending                    int64
}

func createCommand(c *connect.Flags) *cobra.Command {
	var f createFlags
	create := &cobra.Command{
		Use:   "create TOPIC [--route TARGET=CONDITION]...",
		Short: "Create a relay topic and every topic that it needs",
		Long: `Creates a relay topic, and those of its targets that do not exist. It also creates the
failed topic TOPIC.failed, which gets what cannot be passed on. With --checks it creates
the check topic TOPIC.checks, which half messages need.

` + newTopicsHelp + `

` + conditionHelp + `

The command checks its arguments with the brokers before it creates anything. Topics that
exist stay as they are, so you can repeat it after an interruption. If the relay topic
exists with other settings, the exit code is 4. After a restore, the command gives a relay
topic its settings back if the backup lacks them.`,
		Example: `  gracchus relay create orders.in --route 'orders=#' --checks
  gracchus relay create events --route 'audit=#' --route 'eu=order.*.eu | region:eu' -p 6 -r 3
  gracchus relay create retry --route 'jobs=#' --delay 30s`,
		Args:              cmdline.Exactly(1, "the name of the relay topic"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			topic, err := f.topic(cmd, args[0])
			if err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				plan, err := relays.PlanCreation(ctx, cl.Client.Client, topic)
				if err != nil {
					return err
				}
				if err := plan.Execute(ctx, cl.Client.Client, output.LinePrinter(cmd.OutOrStdout())); err != nil {
					return err
				}
				output.WarnAll(cmd.ErrOrStderr(), plan.Warnings)
				printNext(cmd.ErrOrStderr(), c, topic)
				return nil
			})
		},
	}
	cmdline.AddSize(create, &f.size)
	flags := create.Flags()
	flags.StringArrayVar(&f.routes, "route", nil, "forward the records that meet a condition to a topic, as `target=condition`; may be repeated")
	flags.BoolVar(&f.checks, "checks", false, "allow half messages, and write their checks to TOPIC.checks")
	flags.StringVar(&f.checkTopic, "check-topic", "", "like --checks, but write the checks to this `topic`")
	flags.StringSliceVar(&f.checkBackoff, "check-backoff", nil,
		"the `waits` before the checks; the last one repeats (default 6s,30s,1m,5m,1h)")
	flags.Int64Var(&f.checkMax, "check-max", 0, "a half message expires after this `number` of checks (default 100)")
	flags.StringVar(&f.failedTopic, "failed-topic", "", "this `topic` gets what cannot be passed on (default TOPIC.failed)")
	flags.StringVar(&f.alternateTopic, "alternate-topic", "", "this `topic` gets the records that match no route (default: they fail)")
	flags.StringVar(&f.delay, "delay", "", "the delay of records without their own, as a `span` such as 30s or 7d")
	flags.StringVar(&f.maxDelay, "max-delay", "", "the longest delay, as a `span` (default 366d)")
	flags.Int64Var(&f.maxPending, "max-pending", 0, "the highest `number` of pending records in each partition (default 10000000)")
	flags.StringVar(&f.dedupWindow, "dedup-window", "", "pass records with the same header relay.dedup.id on once within this `span`")
	flags.StringArrayVar(&f.configs, "config", nil, "another configuration of the relay topic, as `name=value`; may be repeated")
	const anyNumberOfArguments = 0
	for _, name := range []string{"check-topic", "failed-topic", "alternate-topic"} {
		cmdline.CompleteFlag(create, name, c.CompleteTopics(anyNumberOfArguments))
	}
	return create
}

// topic returns the relay topic that the flags describe. It checks them as far as that is possible without the brokers.
func (f *createFlags) topic(cmd *cobra.Command, name string) (*relays.Topic, error) {
	if err := cmdline.CheckSize(cmd, f.size); err != nil {
		return nil, err
	}
	routes, err := relays.ParseRoutes(f.routes)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	configs, err := f.settings(cmd)
	if err != nil {
		return nil, err
	}
	others, err := cmdline.ParseProperties("config", f.configs)
	if err != nil {
		return nil, err
	}
	others, err = admin.ParseValues(others)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	for _, p := range others {
		if _, given := configs[p.Name]; given {
			return nil, exit.Usagef("--config has %s, which this command sets already", p.Name)
		}
		configs[p.Name] = p.Value
	}
	wish := relays.Wish{Name: name, Size: f.size, Routes: routes, Checks: f.checks, Settings: configs}
	topic, err := wish.Check() // also adds the defaults
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	if topic.Settings.CheckTopic == "" && (cmd.Flags().Changed("check-backoff") || cmd.Flags().Changed("check-max")) {
		return nil, exit.Usagef("--check-backoff and --check-max need --checks")
	}
	return topic, nil
}

// settings returns the relay settings that the flags give, without the routes.
func (f *createFlags) settings(cmd *cobra.Command) (map[string]string, error) {
	configs := map[string]string{}
	// Each flag has either a plain value or time spans.
	flagSettings := []struct {
		flag, name string
		value      string
		spans      []string
	}{
		{flag: "check-topic", name: relayconfig.CheckTopic, value: f.checkTopic},
		{flag: "failed-topic", name: relayconfig.FailedTopic, value: f.failedTopic},
		{flag: "alternate-topic", name: relayconfig.AlternateTopic, value: f.alternateTopic},
		{flag: "check-max", name: relayconfig.CheckMax, value: strconv.FormatInt(f.checkMax, 10)},
		{flag: "max-pending", name: relayconfig.MaxPending, value: strconv.FormatInt(f.maxPending, 10)},
		{flag: "check-backoff", name: relayconfig.CheckBackoffMS, spans: f.checkBackoff},
		{flag: "delay", name: relayconfig.DelayMS, spans: []string{f.delay}},
		{flag: "max-delay", name: relayconfig.MaxDelayMS, spans: []string{f.maxDelay}},
		{flag: "dedup-window", name: relayconfig.DedupWindowMS, spans: []string{f.dedupWindow}},
	}
	for _, s := range flagSettings {
		if !cmd.Flags().Changed(s.flag) {
			continue
		}
		spansInMS, err := cmdline.SpansFlag(s.flag, s.spans) // such as "6000,30000"; "" for a flag with a plain value
		if err != nil {
			return nil, err
		}
		configs[s.name] = cmp.Or(s.value, spansInMS)
		if configs[s.name] == "" {
			return nil, exit.Usagef("--%s is empty", s.flag)
		}
	}
	return configs, nil
}

// printNext prints commands to try.
func printNext(out io.Writer, c *connect.Flags, t *relays.Topic) {
	// The sample record has no key. It goes to the route with the condition #, which matches all records, or else to the
	// alternate topic.
	target := t.Settings.AlternateTopic
	if i := slices.IndexFunc(t.Settings.Routes, func(r relayconfig.Route) bool { return r.Condition.String() == "#" }); i >= 0 {
		target = t.Settings.Routes[i].Target
	}
	produce := "echo hello | gracchus produce " + t.Name
	if t.Settings.DelayMS == 0 && t.Settings.MaxDelayMS >= 5000 {
		produce += " --delay 5s" // shows a delay, if the topic has none of its own and allows this one
	}
	var commands []string
	switch {
	case target != "":
		commands = []string{produce, "gracchus consume " + target + " --from-beginning"}
	case len(t.Settings.Routes) > 0: // the user must fill in a key that meets the route's condition
		commands = []string{produce + " --key ROUTING-KEY", "gracchus consume " + t.Settings.Routes[0].Target + " --from-beginning"}
	default: // a record would have nowhere to go
		commands = []string{"gracchus relay route add " + t.Name + " 'TARGET=#'"}
	}
	c.PrintNext(out, append(commands, "gracchus relay describe "+t.Name)...)
}
