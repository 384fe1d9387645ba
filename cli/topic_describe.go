package cli

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// describedTopic is a topic of "topic describe --json".
type describedTopic struct {
	Name              string               `json:"name"`
	ID                string               `json:"id,omitempty"` // as Kafka writes it; brokers before 2.8 have none
	Internal          bool                 `json:"internal"`
	ReplicationFactor int                  `json:"replicationFactor"`
	Config            map[string]string    `json:"config"` // what is set for this topic
	Partitions        []describedPartition `json:"partitions"`
}

type describedPartition struct {
	Partition   int32   `json:"partition"`
	Leader      *int64  `json:"leader"` // null: nobody leads it
	Replicas    []int32 `json:"replicas"`
	InSync      []int32 `json:"inSync"`
	StartOffset *int64  `json:"startOffset"` // null: not known
	EndOffset   *int64  `json:"endOffset"`
}

func (p describedPartition) underReplicated() bool { return len(p.InSync) < len(p.Replicas) }

func topicDescribeCommand(c *connection) *cobra.Command {
	var underReplicated, unavailable bool
	describe := withJSON(&cobra.Command{
		Use:   "describe [TOPIC...]",
		Short: "Show partitions, leaders, replicas and offsets",
		Long: `Shows the partitions of topics: their leaders, all replicas, those in sync, and the
first and the next offset. Without a name it shows all topics.

On a terminal it also shows what is configured for each topic. See also
"gracchus config describe topic TOPIC --all".`,
		Example: `  gracchus topic describe orders
  gracchus topic describe --under-replicated-partitions
  gracchus topic describe orders --json | jq '.[0].partitions | map(.endOffset - .startOffset) | add'`,
		ValidArgsFunction: c.completeTopics(0),
		RunE: c.action(func(ctx context.Context, cl cluster, cmd *cobra.Command, args []string) error {
			topics, err := describeTopics(ctx, cl, args)
			for i := range topics {
				topics[i].Partitions = slices.DeleteFunc(topics[i].Partitions, func(p describedPartition) bool {
					return underReplicated && !p.underReplicated() || unavailable && p.Leader != nil
				})
			}
			if underReplicated || unavailable {
				topics = slices.DeleteFunc(topics, func(t describedTopic) bool { return len(t.Partitions) == 0 })
			}
			return errors.Join(err, printResult(cmd, topics, func() error { return printTopics(cmd, topics) }))
		}),
	})
	describe.Flags().BoolVar(&underReplicated, "under-replicated-partitions", false, "only partitions with fewer replicas in sync than there should be")
	describe.Flags().BoolVar(&unavailable, "unavailable-partitions", false, "only partitions without a leader")
	return describe
}

func printTopics(cmd *cobra.Command, topics []describedTopic) error {
	out := cmd.OutOrStdout()
	table := newTable(out, "TOPIC", "PARTITION", "LEADER", "REPLICAS", "IN SYNC", "START", "END")
	for _, t := range topics {
		for _, p := range t.Partitions {
			table.add(t.Name, p.Partition, p.Leader, text.Join(p.Replicas, ","), text.Join(p.InSync, ","), p.StartOffset, p.EndOffset)
		}
	}
	if err := table.print(); err != nil || table.width == 0 {
		return err
	}
	for _, t := range topics {
		var set []string
		for name, value := range t.Config {
			set = append(set, name+"="+value)
		}
		slices.Sort(set)
		if len(set) > 0 {
			fmt.Fprintf(out, "%s has the configuration %s\n", printable(t.Name), printable(strings.Join(set, " ")))
		}
	}
	return nil
}

// describeTopics returns the named topics, or all. The error is about those that are missing.
func describeTopics(ctx context.Context, cl cluster, names []string) ([]describedTopic, error) {
	found, err := cl.admin.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return nil, err
	}
	described := []describedTopic{}
	var errs []error
	var known []string
	for _, name := range found.Names() {
		if t := found[name]; t.Err != nil && len(t.Partitions) == 0 {
			errs = append(errs, explained(t.Err, "", "topic %s", name))
			continue
		}
		known = append(known, name)
	}
	if len(known) == 0 {
		return described, errors.Join(errs...)
	}
	// Offsets of partitions without a leader, and configurations that the user may not see, stay empty.
	starts, _ := cl.admin.ListStartOffsets(ctx, known...)
	ends, _ := cl.admin.ListEndOffsets(ctx, known...)
	settings, _ := describeConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, known)
	for _, name := range known {
		t := found[name]
		d := describedTopic{Name: name, Internal: t.IsInternal, ReplicationFactor: t.Partitions.NumReplicas(), Config: map[string]string{}, Partitions: []describedPartition{}}
		if t.ID != (kadm.TopicID{}) {
			d.ID = base64.RawURLEncoding.EncodeToString(t.ID[:])
		}
		for _, c := range settings[name] {
			if c.dynamic() {
				d.Config[c.Name] = c.text()
			}
		}
		for _, p := range t.Partitions.Sorted() {
			one := describedPartition{Partition: p.Partition, Replicas: nonNil(p.Replicas), InSync: nonNil(p.ISR), StartOffset: offsetOf(starts, p), EndOffset: offsetOf(ends, p)}
			if p.Leader >= 0 {
				one.Leader = new(int64(p.Leader))
			}
			d.Partitions = append(d.Partitions, one)
		}
		described = append(described, d)
	}
	return described, errors.Join(errs...)
}

func nonNil(ids []int32) []int32 { return append([]int32{}, ids...) }

// offsetOf returns the offset of a partition, or nil if it is not known.
func offsetOf(offsets kadm.ListedOffsets, p kadm.PartitionDetail) *int64 {
	if o, ok := offsets.Lookup(p.Topic, p.Partition); ok && o.Err == nil {
		return &o.Offset
	}
	return nil
}
