package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config/copytopic"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// createFlags are the flags of "relay create".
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
			plan, err := f.plan(cmd, args[0])
			if err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				if err := plan.carryOut(ctx, newtopic.Creator{Cluster: cl.Client.Client, Out: cmd.OutOrStdout(), Size: f.size}); err != nil {
					return err
				}
				warnOfWeakTargets(ctx, cl.Client.Client, cmd.ErrOrStderr(), plan.name, plan.namedTopics())
				plan.printNext(cmd.ErrOrStderr(), c)
				return nil
			})
		},
	}
	cmdline.AddSize(create, &f.size)
	flags := create.Flags()
	flags.StringArrayVar(&f.routes, "route", nil, "copy the records that meet a condition to a topic, as `target=condition`; may be repeated")
	flags.BoolVar(&f.checks, "checks", false, "allow half messages, and write their checks to TOPIC.checks")
	flags.StringVar(&f.checkTopic, "check-topic", "", "like --checks, but write the checks to this `topic`")
	flags.StringSliceVar(&f.checkBackoff, "check-backoff", nil, "the `waits` before the checks; the last one repeats (default 6s,30s,1m,5m,1h)")
	flags.Int64Var(&f.checkMax, "check-max", 0, "a half message expires after this `number` of checks (default 100)")
	flags.StringVar(&f.failedTopic, "failed-topic", "", "this `topic` gets what cannot be passed on (default TOPIC.failed)")
	flags.StringVar(&f.alternateTopic, "alternate-topic", "", "this `topic` gets the records that match no route (default: they fail)")
	flags.StringVar(&f.delay, "delay", "", "the delay of records without their own, as a `span` such as 30s or 7d")
	flags.StringVar(&f.maxDelay, "max-delay", "", "the longest delay, as a `span` (default 366d)")
	flags.Int64Var(&f.maxPending, "max-pending", 0, "the highest `number` of pending records in each partition (default 10000000)")
	flags.StringVar(&f.dedupWindow, "dedup-window", "", "pass records with the same header relay.dedup.id on once within this `span`")
	flags.StringArrayVar(&f.configs, "config", nil, "another configuration of the relay topic, as `name=value`; may be repeated")
	for _, name := range []string{"check-topic", "failed-topic", "alternate-topic"} {
		cmdline.CompleteFlag(create, name, c.CompleteTopics(0))
	}
	return create
}

// topicPlan is a relay topic that the arguments describe.
type topicPlan struct {
	name     string
	configs  map[string]string
	settings *relayconfig.Settings
}

// plan checks the arguments, as far as that is possible without the brokers.
func (f *createFlags) plan(cmd *cobra.Command, name string) (*topicPlan, error) {
	if err := protocol.ValidateTopicName(name); err != nil {
		return nil, exit.Usagef("%q is not accepted as the name of a topic: %w", name, err)
	}
	if err := cmdline.CheckSize(cmd, f.size); err != nil {
		return nil, err
	}
	configs, err := f.settings(cmd)
	if err != nil {
		return nil, err
	}
	others, err := cmdline.ParseProperties("config", f.configs)
	if err != nil {
		return nil, err
	}
	for _, p := range others {
		if _, given := configs[p.Name]; given {
			return nil, exit.Usagef("--config has %s, which this command sets already", p.Name)
		}
		if stored, fixed := relayconfig.Stored()[p.Name]; fixed && p.Value != stored {
			return nil, exit.Usagef("a relay topic needs %s=%s; remove that --config", p.Name, stored)
		}
		configs[p.Name] = p.Value
	}
	configs[relayconfig.FailedTopic] = cmp.Or(configs[relayconfig.FailedTopic], name+".failed")
	if f.checks {
		configs[relayconfig.CheckTopic] = cmp.Or(configs[relayconfig.CheckTopic], name+".checks")
	}
	p := &topicPlan{name: name, configs: configs}
	p.settings, err = relayconfig.Parse(configs)
	if err != nil {
		return nil, exit.Usagef("%w", err)
	}
	switch {
	case slices.Contains(p.namedTopics(), name):
		return nil, exit.Usagef("topic %s cannot get its own copies; give the relay topic another name, such as %s.in", name, name)
	case p.settings.CheckTopic == "" && (cmd.Flags().Changed("check-backoff") || cmd.Flags().Changed("check-max")):
		return nil, exit.Usagef("--check-backoff and --check-max need --checks")
	}
	return p, nil
}

// settings returns the relay settings that the flags give.
func (f *createFlags) settings(cmd *cobra.Command) (map[string]string, error) {
	configs := map[string]string{relayconfig.Enable: "true"}
	routes, err := parseRoutes(f.routes)
	if err != nil {
		return nil, err
	}
	for _, r := range routes {
		configs[relayconfig.RoutePrefix+r.Target] = r.Condition
	}
	for _, s := range []struct {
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
	} {
		if !cmd.Flags().Changed(s.flag) {
			continue
		}
		spans, err := cmdline.SpansFlag(s.flag, s.spans)
		if err != nil {
			return nil, err
		}
		configs[s.name] = cmp.Or(s.value, spans)
		if configs[s.name] == "" {
			return nil, exit.Usagef("--%s is empty", s.flag)
		}
	}
	return configs, nil
}

func (p *topicPlan) namedTopics() []string {
	return slices.Compact(slices.Sorted(maps.Values(p.settings.NamedTopics())))
}

// relayPresence says what the cluster has under the name of a planned relay topic.
type relayPresence int

const (
	relayMissing relayPresence = iota
	relayExists
	relayLost // a restore has brought the topic back without its settings
)

// carryOut creates the topics that do not exist. The relay topic is the last, because it needs the others.
func (p *topicPlan) carryOut(ctx context.Context, c newtopic.Creator) error {
	presence, err := p.presence(ctx, c.Cluster)
	if err != nil {
		return err
	}
	inherited := copytopic.Inherit(p.configs, int(c.Size.Replicas))
	toCreate := p.configs
	if presence != relayMissing {
		if err := p.compare(ctx, c, presence); err != nil {
			return err
		}
		if c, inherited, err = c.ForTargets(ctx, p.name, p.configs); err != nil {
			return err
		}
		toCreate = nil
	}
	missing, err := c.Missing(ctx, p.namedTopics())
	if err == nil {
		err = c.Validate(ctx, missing, inherited, p.name, toCreate)
	}
	if err == nil {
		err = c.CreateAll(ctx, missing, inherited)
	}
	switch {
	case err != nil:
		return err
	case presence == relayExists:
		fmt.Fprintf(c.Out, "relay topic %s exists already\n", p.name)
		return nil
	case presence == relayLost:
		return p.giveBack(ctx, c)
	}
	if err := c.Create(ctx, "relay topic", p.name, p.configs); err != nil {
		return err
	}
	newtopic.Await(ctx, c.Cluster, []string{p.name})
	return nil
}

// giveBack gives a lost relay topic the settings of the plan.
func (p *topicPlan) giveBack(ctx context.Context, c newtopic.Creator) error {
	var set []admin.Property
	for name, value := range p.configs {
		set = append(set, admin.Property{Name: name, Value: value})
	}
	if err := admin.TopicResource(p.name).Alter(ctx, c.Cluster, set, nil); err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "relay topic %s has its settings again; it goes on after gracchus restore --confirm %[1]s\n", p.name)
	return nil
}

// presence returns an error if an ordinary topic has the name.
func (p *topicPlan) presence(ctx context.Context, cl *kgo.Client) (relayPresence, error) {
	switch _, err := admin.FindRelay(ctx, cl, p.name); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return relayMissing, nil
	case errors.Is(err, admin.ErrLostRelay):
		return relayLost, nil
	case !errors.Is(err, admin.ErrNotRelay):
		return relayExists, err
	}
	return relayMissing, exit.Errorf(exit.Exists, "topic %s exists already, and is not a relay topic; choose another name", p.name)
}

// compare returns an error if the topic that exists differs from the plan.
func (p *topicPlan) compare(ctx context.Context, c newtopic.Creator, presence relayPresence) error {
	differs := func(format string, args ...any) error {
		return exit.Errorf(exit.Exists, "relay topic %s exists already, but %s", p.name, fmt.Sprintf(format, args...))
	}
	metadata, err := admin.Metadata(ctx, c.Cluster, p.name)
	if err != nil {
		return err
	}
	for _, t := range metadata.Topics {
		if n := len(t.Partitions); c.Size.Partitions > 0 && n != int(c.Size.Partitions) {
			return differs("with %s", text.Count(n, "partition"))
		}
		if len(t.Partitions) > 0 && c.Size.Replicas > 0 && len(t.Partitions[0].Replicas) != int(c.Size.Replicas) {
			return differs("with %s", text.Count(len(t.Partitions[0].Replicas), "replica"))
		}
	}
	if presence == relayLost {
		return nil
	}
	described, err := admin.TopicResource(p.name).Describe(ctx, c.Cluster)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(p.configs)) {
		present := strings.TrimSpace(described[name].Text())
		if want := strings.TrimSpace(p.configs[name]); present != want {
			return differs("its %s is %q and not %q; change it with gracchus relay route or gracchus config alter", name, present, want)
		}
	}
	return nil
}

// printNext prints commands to try.
func (p *topicPlan) printNext(out io.Writer, c *connect.Flags) {
	// The sample record has no key, so the route # takes it.
	target := p.settings.AlternateTopic
	if i := slices.IndexFunc(p.settings.Routes, func(r relayconfig.Route) bool { return r.Condition.String() == "#" }); i >= 0 {
		target = p.settings.Routes[i].Target
	}
	produce := "echo hello | gracchus produce " + p.name
	if p.settings.DelayMS == 0 && p.settings.MaxDelayMS >= 5000 {
		produce += " --delay 5s"
	}
	commands := []string{"gracchus relay route add " + p.name + " 'TARGET=#'"}
	switch {
	case target != "":
		commands = []string{produce, "gracchus consume " + target + " --from-beginning"}
	case len(p.settings.Routes) > 0:
		commands = []string{produce + " --key ROUTING-KEY", "gracchus consume " + p.settings.Routes[0].Target + " --from-beginning"}
	}
	c.PrintNext(out, append(commands, "gracchus relay describe "+p.name)...)
}
