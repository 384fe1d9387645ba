package topic

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Described is a topic of "topic describe --json".
type Described struct {
	Name              string               `json:"name"`
	ID                string               `json:"id,omitempty"` // as Kafka writes it; brokers before 2.8 have none
	Internal          bool                 `json:"internal"`
	ReplicationFactor int                  `json:"replicationFactor"`
	Config            map[string]string    `json:"config"` // what is set for this topic
	Partitions        []describedPartition `json:"partitions"`

	InheritedConfig map[string]string       `json:"inheritedConfig,omitempty"` // what is set for all brokers or one, and not in a file
	Tiered          *diagnose.TierRetention `json:"tiered,omitempty"`
	ProtectedBy     string                  `json:"protectedBy,omitempty"` // the topic rule that protects it; "" if none, or if the rules are unreadable
}

type describedPartition struct {
	Partition   int32   `json:"partition"`
	Leader      *int64  `json:"leader"` // null: nobody leads it
	Replicas    []int32 `json:"replicas"`
	InSync      []int32 `json:"inSync"`
	StartOffset *int64  `json:"startOffset"` // null: not known
	EndOffset   *int64  `json:"endOffset"`

	// EligibleLeaders are outside of the ISR, but have all committed records.
	EligibleLeaders []int32 `json:"eligibleLeaders,omitempty"`
	// Wait is set while the partition waits for absent replicas.
	Wait   *describedWait  `json:"wait,omitempty"`
	Tiered *describedTiers `json:"tiered,omitempty"`
}

func (p describedPartition) available() bool { return p.Leader != nil && p.Wait == nil }

func (p describedPartition) underReplicated() bool { return len(p.InSync) < len(p.Replicas) }

func describeCommand(c *connect.Flags) *cobra.Command {
	var underReplicated, unavailable bool
	describe := cmdline.WithJSON(&cobra.Command{
		Use:   "describe [TOPIC...]",
		Short: "Show partitions, leaders, replicas and offsets",
		Long: `Shows the partitions of topics: their leaders, all replicas, those in sync, and the
first and the next offset. Without a name it shows all topics.

A warning names the partitions that wait for replicas because their leader may have lost
records. It says for whom, until when, and how to give up. On a terminal, the column ELIGIBLE
has the replicas that are not in sync but have all committed records, if there are some.

For tiered topics it adds the first offset on the leader's disk, the last offset in the remote
store, the local and the remote size, the size of the rolled segments that are not uploaded yet,
and a state. They are a second table on a terminal, and further columns in a pipe.

On a terminal it also shows what is configured for each topic, what the topic inherits
from "gracchus config alter broker", and which rule protects it, if you may read the rules.
See also "gracchus config describe topic TOPIC --all".`,
		Example: `  gracchus topic describe orders
  gracchus topic describe --under-replicated-partitions
  gracchus topic describe orders --json | jq '.[0].partitions | map(.endOffset - .startOffset) | add'`,
		ValidArgsFunction: c.CompleteTopics(0),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
			topics, err := describeTopics(ctx, cl, args) // the topics that were found are printed even after an error
			for i := range topics {
				topics[i].Partitions = slices.DeleteFunc(topics[i].Partitions, func(p describedPartition) bool {
					// Each flag that is set removes the partitions that do not have its fault.
					if underReplicated && !p.underReplicated() {
						return true
					}
					return unavailable && p.available()
				})
			}
			if underReplicated || unavailable {
				topics = slices.DeleteFunc(topics, func(t Described) bool { return len(t.Partitions) == 0 })
			}
			addEligibleLeaders(ctx, cl, topics)
			warnings := waitWarnings(topics)
			tierWarnings := addTiers(ctx, cl, topics)
			warnings = append(warnings, tierWarnings...)
			printErr := cmdline.PrintResult(cmd, topics, func() error { return printTopics(cmd, topics) })
			err = errors.Join(err, printErr)
			for _, w := range warnings {
				output.Warn(cmd.ErrOrStderr(), w)
			}
			return err
		}),
	})
	describe.Flags().BoolVar(&underReplicated, "under-replicated-partitions", false,
		"only partitions with fewer replicas in sync than there should be")
	describe.Flags().BoolVar(&unavailable, "unavailable-partitions", false, "only partitions without a leader, and those that wait")
	return describe
}

func printTopics(cmd *cobra.Command, topics []Described) error {
	out := cmd.OutOrStdout()
	table := output.NewTable(out, "TOPIC", "PARTITION", "LEADER", "REPLICAS", "IN SYNC", "START", "END")
	isTerminal := table.Width > 0
	eligible := isTerminal && slices.ContainsFunc(topics, hasEligibleLeaders)
	if eligible {
		table.Header = append(table.Header, "ELIGIBLE")
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			cells := []any{t.Name, p.Partition, p.Leader, text.Join(p.Replicas, ","), text.Join(p.InSync, ","), p.StartOffset, p.EndOffset}
			if eligible {
				cells = append(cells, text.Join(p.EligibleLeaders, ","))
			}
			if p.Tiered != nil && !isTerminal { // no second table in a pipe, because scripts expect one line for each partition
				const forPeople = false // sizes are plain numbers, without units
				cells = append(cells, p.Tiered.cells(forPeople)...)
			}
			table.Add(cells...)
		}
	}
	if err := table.Print(); err != nil {
		return err
	}
	if !isTerminal {
		return nil // a pipe gets only the table
	}
	if err := printTiers(out, topics); err != nil {
		return err
	}
	for _, t := range topics {
		printSettings(out, t.Name+" has the configuration", t.Config)
		printSettings(out, t.Name+" inherits from the brokers", t.InheritedConfig)
		if t.ProtectedBy != "" {
			fmt.Fprintln(out, output.Printable(t.Name+" is protected by the rule "+t.ProtectedBy))
		}
	}
	return nil
}

// printSettings prints a line with the settings, if there are any.
func printSettings(out io.Writer, beginning string, settings map[string]string) {
	var set []string
	for name, value := range settings {
		set = append(set, name+"="+value)
	}
	slices.Sort(set)
	if len(set) > 0 {
		fmt.Fprintln(out, output.Printable(beginning+" "+strings.Join(set, " ")))
	}
}

// describeTopics returns the named topics, or all. If some are missing, it returns the others together with an error.
func describeTopics(ctx context.Context, cl connect.Cluster, names []string) ([]Described, error) {
	found, err := cl.Admin.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, err
	}
	described := []Described{}
	var errs []error
	var known []string
	for _, name := range found.Names() {
		if t := found[name]; t.Err != nil && len(t.Partitions) == 0 {
			errs = append(errs, explain.For(t.Err, "", "topic %s", name))
			continue
		}
		known = append(known, name)
	}
	if len(known) == 0 {
		return described, errors.Join(errs...)
	}
	// Offsets that cannot be read, and configurations that the user may not see, stay empty.
	waits := admin.WaitsOfTopics(ctx, cl.Client.Client, names...)
	logs := waits.ListLogs(ctx, cl.Client.Client, found, known...) // the start and end offsets; it skips the waiting partitions
	settings, _ := admin.DescribeConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, known)
	rules := admin.RulesForWarnings(ctx, cl.Client.Client)
	for _, name := range known {
		t := found[name]
		d := Described{
			Name:              name,
			Internal:          t.IsInternal || protocol.IsOwnTopic(name),
			ReplicationFactor: t.Partitions.NumReplicas(),
			Config:            map[string]string{},
			InheritedConfig:   map[string]string{},
			Partitions:        []describedPartition{},
		}
		if rule := rules.Protector(name); rule != nil {
			d.ProtectedBy = rule.Name
		}
		if t.ID != (kadm.TopicID{}) {
			d.ID = base64.RawURLEncoding.EncodeToString(t.ID[:])
		}
		if retention, tiered := admin.TierRetention(settings[name].Text); tiered && !d.Internal {
			d.Tiered = &retention
		}
		for _, c := range settings[name] {
			switch {
			case c.IsOwn(admin.TopicResource(name)):
				d.Config[c.Name] = c.Text()
			case c.Dynamic(): // set in the cluster, and not in a broker's file
				d.InheritedConfig[c.Name] = c.Text()
			}
		}
		for _, p := range t.Partitions.Sorted() {
			one := describedPartition{
				Partition: p.Partition, Leader: output.Known(int64(p.Leader)), Replicas: nonNil(p.Replicas), InSync: nonNil(p.ISR),
				StartOffset: output.Known(logs.Start(name, p.Partition)), EndOffset: output.Known(logs.End(name, p.Partition)),
				Wait: describeWait(waits.Of(name, p.Partition)),
			}
			d.Partitions = append(d.Partitions, one)
		}
		described = append(described, d)
	}
	return described, errors.Join(errs...)
}

// nonNil makes an empty list appear in JSON as [] instead of null.
func nonNil(ids []int32) []int32 { return append([]int32{}, ids...) }
