package cluster

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/internaltopic"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file makes the internal topics as safe as the cluster allows. That is a command of its own, and no part of "balance": few
// replicas may be the operator's decision, and a topic does not show whether they are.

func replicateInternalTopicsCommand(c *connect.Flags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replicate-internal-topics",
		Short: "Make the internal topics as safe as the cluster allows",
		Long: `Gives the topics of groups, transactions, queues and tiered storage a replica on
each running broker, up to three. When a topic has three, the command raises its
min.insync.replicas to 2. Run it after a cluster has grown from one or two brokers.

It lowers nothing, and stays within the values that the brokers' properties set,
such as transaction.state.log.min.isr. After an interruption, gracchus cluster
resume also raises the setting.

` + PlanHelp,
		Example: `  gracchus cluster replicate-internal-topics
  gracchus cluster replicate-internal-topics --execute`,
		Args: cmdline.Exactly(0, ""),
	}
	flags := AddPlanFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var wanted map[string]int // the replicas by topic
		var raises []plan.MinISRChange
		return flags.run(cmd, c, moveJob{
			prepare: func(ctx context.Context, cl moves.Cluster, s *moves.State) error {
				if err := checkInternalTopicsAreVisible(ctx, cl); err != nil {
					return err
				}
				choices, err := cl.InternalTopicChoices(ctx, s)
				if err != nil {
					return err
				}
				wanted = wantedReplicas(cmd.ErrOrStderr(), s, choices)
				raises, err = planMinISR(ctx, cmd.ErrOrStderr(), cl, choices, wanted)
				return err
			},
			plan: func(cl plan.Cluster) (plan.Plan, error) {
				p, err := plan.AddReplicas(cl, wanted)
				p.MinISR = raises
				return p, err
			},
		})
	}
	return cmd
}

// checkInternalTopicsAreVisible returns an error if the brokers may be hiding an internal topic from this user. A list of all topics
// just lacks such a topic, but a request by name gets an error.
func checkInternalTopicsAreVisible(ctx context.Context, cl moves.Cluster) error {
	_, err := cl.MinISRs(ctx, internaltopic.Names())
	return err
}

// internalReplicas returns the lowest number of replicas of each internal topic that exists.
func internalReplicas(s *moves.State) map[string]int {
	replicas := map[string]int{}
	for _, p := range s.Partitions {
		if lowest, isKnown := replicas[p.Topic]; protocol.IsOwnTopic(p.Topic) && (!isKnown || len(p.Replicas) < lowest) {
			replicas[p.Topic] = len(p.Replicas)
		}
	}
	return replicas
}

// wantedReplicas returns how many replicas each internal topic should have. It says where a property of the brokers limits that.
func wantedReplicas(out io.Writer, s *moves.State, choices internaltopic.Choices) map[string]int {
	replicas := internalReplicas(s)
	for _, topic := range internaltopic.Names() {
		present, exists := replicas[topic]
		if !exists {
			continue
		}
		n, limitedBy := choices.Replicas(topic, len(s.Brokers))
		replicas[topic] = max(present, n)
		if replicas[topic] < internaltopic.Replicas(len(s.Brokers)) {
			warnOfLimit(out, topic, "only "+text.Count(replicas[topic], "replica"), limitedBy)
		}
	}
	return replicas
}

// planMinISR returns the increases of min.insync.replicas for internal topics that will have these numbers of replicas. It warns where
// a choice of the operator prevents one. choices has what the brokers' properties say about these topics.
func planMinISR(
	ctx context.Context, out io.Writer, cl moves.Cluster, choices internaltopic.Choices, replicas map[string]int,
) (raises []plan.MinISRChange, err error) {
	for _, topic := range internaltopic.Names() {
		if replicas[topic] < internaltopic.SafeReplicas {
			continue
		}
		found, err := cl.MinISRs(ctx, []string{topic})
		if err != nil {
			return nil, err
		}
		current := found[topic]
		isLowered, err := moves.NewMover(cl).MinISR.HasLowered(ctx, topic)
		if err != nil {
			return nil, err
		}
		n, limitedBy := choices.MinInSync(topic, replicas[topic])
		// The brokers create such a topic without a value of its own. If it has one, the operator has set it.
		isChosen := internaltopic.InheritsMinInSync(topic) && current.Source == kmsg.ConfigSourceDynamicTopicConfig
		switch {
		case current.Value >= internaltopic.MinInSync(replicas[topic]):
		case isLowered: // an interrupted command has lowered it for its moves; this command restores it at its end
		case isChosen:
			output.Warn(out, fmt.Sprintf("topic %s keeps min.insync.replicas=%d, because it is set for this topic. "+
				"To raise it, use gracchus config alter topic", topic, current.Value))
		case limitedBy != "":
			warnOfLimit(out, topic, fmt.Sprint("min.insync.replicas=", current.Value), limitedBy)
		default:
			raises = append(raises, plan.MinISRChange{Topic: topic, From: current.Value, To: n})
		}
	}
	return raises, nil
}

func warnOfLimit(out io.Writer, topic, outcome, property string) {
	output.Warn(out, fmt.Sprintf("topic %s will have %s, because a broker sets %s. To make the topic safer, "+
		"raise or remove that property and restart the broker. Then %s", topic, outcome, property, replicateAgain))
}

const replicateAgain = "run gracchus cluster replicate-internal-topics --execute"

// raisePrinter returns a function that tells the user the outcome of a planned change of min.insync.replicas.
func raisePrinter(out io.Writer) func(moves.RaiseOutcome) {
	return func(outcome moves.RaiseOutcome) {
		if outcome.Done {
			fmt.Fprintf(out, "Topic %s has min.insync.replicas=%d.\n", outcome.Topic, outcome.To)
		} else {
			warnOfDroppedRaise(out, outcome.Topic)
		}
	}
}

func warnOfDroppedRaise(out io.Writer, topic string) {
	output.Warn(out, fmt.Sprintf("topic %s does not get the planned min.insync.replicas, because the plan was cancelled or has not begun. "+
		"To make the topic safer, %s", topic, replicateAgain))
}

// planMinISROfGrowingTopics is planMinISR for "topic alter --replication-factor". It concerns only the internal topics that reach
// a safe number of replicas by this change.
func planMinISROfGrowingTopics(
	ctx context.Context, out io.Writer, cl moves.Cluster, s *moves.State, topics []string, factor int,
) ([]plan.MinISRChange, error) {
	present := internalReplicas(s)
	growing := map[string]int{}
	for _, topic := range topics {
		if n, isInternal := present[topic]; isInternal && n < internaltopic.SafeReplicas && factor >= internaltopic.SafeReplicas {
			growing[topic] = factor
		}
	}
	if len(growing) == 0 {
		return nil, nil
	}
	choices, err := cl.InternalTopicChoices(ctx, s)
	if err != nil { // the replicas do not depend on the choices
		output.Warn(out, "min.insync.replicas stays as it is: "+err.Error())
		return nil, nil
	}
	return planMinISR(ctx, out, cl, choices, growing)
}

// warnOfWeakInternalTopics tells an operator who has just used new brokers what doctor would find. It is only a reminder, so it
// says nothing after an error.
func warnOfWeakInternalTopics(ctx context.Context, out io.Writer, cl moves.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()
	metadata, err := admin.Metadata(ctx, cl.Client, internaltopic.Names()...)
	if err != nil {
		return
	}
	partitions, _ := admin.Partitions(ctx, cl.Client, cl.Client, metadata)
	for _, problem := range diagnose.InternalTopics(len(metadata.Brokers), partitions) {
		output.Warn(out, problem.What+" "+problem.Do)
	}
}
