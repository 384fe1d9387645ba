package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
)

// These annotations of the StatefulSet record that the last brokers are empty. The chart's admission policy
// refuses fewer pods without them.
const (
	scaleDownFrom = "gracchus/scale-down-from"
	scaleDownTo   = "gracchus/scale-down-to"
)

func scaleDownCommand() *cobra.Command {
	return jobCommand(&cobra.Command{
		Use:   "scale-down STATEFULSET BROKERS",
		Short: "Before an upgrade, empty the brokers that it removes",
		Args:  cmdline.Exactly(2, "a StatefulSet and the number of brokers"),
	}, func(ctx context.Context, j job, args []string) error {
		brokers, err := strconv.Atoi(args[0])
		if err != nil || brokers < 1 {
			return exit.Usagef("%q is no number of brokers", args[0])
		}
		return j.prepareScaleDown(ctx, brokers)
	})
}

// prepareScaleDown empties all brokers but the first ones, and then allows their removal.
func (j job) prepareScaleDown(ctx context.Context, brokers int) error {
	set, err := j.api.StatefulSet(ctx, j.name)
	if err != nil {
		return err
	}
	if set.Spec.Replicas <= brokers {
		fmt.Fprintln(j.out, "The upgrade removes no broker.")
		return nil
	}
	if j.spec.Maintenance {
		return errors.New("the upgrade is refused: brokers cannot be removed with maintenance=true, because they must run to give away their replicas")
	}
	if err := j.decommission(ctx, brokers, set.Spec.Replicas); err != nil {
		return fmt.Errorf("the upgrade is refused, and all %d brokers stay: %w", set.Spec.Replicas, err)
	}
	return j.api.Annotate(ctx, j.name, map[string]any{scaleDownFrom: strconv.Itoa(set.Spec.Replicas), scaleDownTo: strconv.Itoa(brokers)})
}

// finishScaleDown runs when the removed pods are gone. A topic may have got replicas on their brokers after these
// were emptied, so it empties them again.
func (j job) finishScaleDown(ctx context.Context, set kubeapi.StatefulSet) error {
	from, err := strconv.Atoi(set.Metadata.Annotations[scaleDownFrom])
	if err != nil || j.spec.Maintenance {
		return nil
	}
	if err := j.decommission(ctx, set.Spec.Replicas, from); err != nil {
		return fmt.Errorf("a removed broker may have replicas of a new topic. Its volume still exists, so upgrade with brokers=%d, and scale down again: %w", from, err)
	}
	return j.api.Annotate(ctx, j.name, map[string]any{scaleDownFrom: nil, scaleDownTo: nil})
}

// decommission empties the brokers of the pods with the ordinals first to end-1.
func (j job) decommission(ctx context.Context, first, end int) error {
	if first >= end {
		return nil
	}
	// An earlier Job may have left moves running.
	if _, err := j.run(ctx, "", "cluster", "resume"); err != nil {
		return err
	}
	ids, err := j.knownBrokers(ctx, first, end)
	if err != nil || len(ids) == 0 {
		return err
	}
	_, err = j.run(ctx, "", append([]string{"cluster", "decommission", "--execute", "--throttle", j.throttle}, ids...)...)
	return err
}

// knownBrokers returns the ids of these pods' brokers, without those that neither run nor have replicas.
func (j job) knownBrokers(ctx context.Context, first, end int) (ids []string, err error) {
	out, err := j.run(ctx, "", "cluster", "--json")
	if err != nil {
		return nil, err
	}
	var described cluster.Described
	if err := json.Unmarshal([]byte(out), &described); err != nil {
		return nil, err
	}
	for _, b := range described.Brokers {
		if ordinal := int(b.ID) - j.spec.FirstBrokerID; ordinal >= first && ordinal < end {
			ids = append(ids, strconv.Itoa(int(b.ID)))
		}
	}
	return ids, nil
}
