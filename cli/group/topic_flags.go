package group

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

// topicFlags are --topic and --all-topics. They choose the partitions whose offsets a command changes.
type topicFlags struct {
	topics []string // such as "orders" and "orders:0,2"
	all    bool
}

// addTo adds both flags to cmd. The user must give exactly one of them, or of the alternative flags.
func (f *topicFlags) addTo(cmd *cobra.Command, alternatives ...string) {
	cmd.Flags().StringArrayVar(&f.topics, "topic", nil, "a `topic`, or some of its partitions as in orders:0,2; may be repeated")
	cmd.Flags().BoolVar(&f.all, "all-topics", false, "all topics for which the group has offsets")
	cmdline.OneOf(cmd, append([]string{"topic", "all-topics"}, alternatives...)...)
}

// partitions returns the chosen partitions. An empty set means all topics, and a topic without partitions means all its partitions.
func (f *topicFlags) partitions() (kadm.TopicsSet, error) {
	if len(f.topics) == 0 && !f.all {
		return nil, exit.Usagef("--all-topics=false names no topic; give --topic or --all-topics")
	}
	return ParseTopics(f.topics)
}

// ParseTopics reads values of --topic, such as "orders" and "orders:0,2". A topic without partitions means all its partitions.
func ParseTopics(texts []string) (kadm.TopicsSet, error) {
	wanted := kadm.TopicsSet{}
	var wholeTopics []string
	for _, text := range texts {
		topic, partitions, hasPartitions := strings.Cut(text, ":")
		if topic == "" {
			return nil, exit.Usagef("--topic %q has no name", text)
		}
		wanted.Add(topic)
		if !hasPartitions {
			wholeTopics = append(wholeTopics, topic)
			continue
		}
		for _, partition := range strings.Split(partitions, ",") {
			n, err := strconv.ParseUint(strings.TrimSpace(partition), 10, 31)
			if err != nil {
				return nil, exit.Usagef("--topic %q: %q is no partition; write TOPIC:0,1", text, partition)
			}
			wanted.Add(topic, int32(n))
		}
	}
	for _, topic := range wholeTopics {
		if len(wanted[topic]) > 0 {
			return nil, exit.Usagef("--topic names %s both whole and with partitions; give one of the two", topic)
		}
	}
	return wanted, nil
}
