package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
)

// A scale-down is a Helm upgrade that lowers the number of brokers, which removes the pods with the highest ordinals. One Kubernetes
// Job calls prepareScaleDown before the upgrade, and another, named "roll", calls finishScaleDown after it. To "empty" a broker is
// to move its replicas to other brokers.

// These annotations of the StatefulSet record how far a scale-down is.
const (
	// scaleDownFrom has the old number of brokers. It is set before the first replica moves.
	scaleDownFrom = "gracchus/scale-down-from"
	// scaleDownTo has the new number. It is set once the leaving brokers are empty. The admission policy, which guards the
	// StatefulSet against shrinking, then allows this size.
	scaleDownTo = "gracchus/scale-down-to"
)

// prepareScaleDown empties the brokers that a scale-down to this number of brokers removes. Then it allows their removal.
func (j job) prepareScaleDown(ctx context.Context, set kubeapi.StatefulSet, brokers int) error {
	if set.Spec.Replicas <= brokers {
		fmt.Fprintln(j.out, "The upgrade removes no broker.")
		return nil
	}
	if j.spec.Maintenance {
		return errors.New("the upgrade is refused: brokers cannot be removed with maintenance=true, because they must run to give away " +
			"their replicas")
	}
	if err := j.api.Annotate(ctx, j.name, map[string]any{scaleDownFrom: strconv.Itoa(set.Spec.Replicas), scaleDownTo: nil}); err != nil {
		return err
	}
	oldSize, newSize := set.Spec.Replicas, brokers // the StatefulSet has not shrunk yet
	if err := j.decommission(ctx, newSize, oldSize); err != nil {
		return fmt.Errorf("the upgrade is refused, and all %d brokers stay: %w", oldSize, err)
	}
	// Set scaleDownFrom again, because a concurrent Job "roll" may have removed it.
	return j.api.Annotate(ctx, j.name, map[string]any{scaleDownFrom: strconv.Itoa(oldSize), scaleDownTo: strconv.Itoa(newSize)})
}

// finishScaleDown runs when the removed pods are gone. It empties their brokers a second time, because these may have been assigned
// replicas of a topic that was created after prepareScaleDown. If a scale-down was given up, it finishes the moves that had begun.
func (j job) finishScaleDown(ctx context.Context, set kubeapi.StatefulSet) error {
	oldSize, err := strconv.Atoi(set.Metadata.Annotations[scaleDownFrom])
	if err != nil {
		return nil // the annotation is missing, so no scale-down has begun
	}
	if j.spec.Maintenance {
		return nil // no broker runs in maintenance mode, so the annotations stay for a later Job
	}
	newSize := set.Spec.Replicas
	if oldSize <= newSize { // the StatefulSet has not shrunk
		fmt.Fprintln(j.out, "An earlier scale-down was given up. If it has emptied a broker, fill that with gracchus cluster balance.")
		if _, err := j.describeCluster(ctx); err != nil { // only to wait until the cluster responds
			return err
		}
		if err := j.finishMoves(ctx); err != nil {
			return err
		}
	} else if err := j.decommission(ctx, newSize, oldSize); err != nil {
		return fmt.Errorf("a removed broker may have replicas of a new topic. Its volume still exists, so upgrade with brokers=%d, "+
			"and scale down again: %w", oldSize, err)
	}
	return j.api.Annotate(ctx, j.name, map[string]any{scaleDownFrom: nil, scaleDownTo: nil})
}

// finishMoves runs "gracchus cluster resume". That waits for the moves that an earlier Job has left, and removes their throttle.
func (j job) finishMoves(ctx context.Context) error {
	const noInput = ""
	_, err := j.run(ctx, noInput, "cluster", "resume", "--throttle", j.throttle)
	return err
}

// decommission empties the brokers of the pods with ordinals in [first, end).
func (j job) decommission(ctx context.Context, first, end int) error {
	ids, err := j.leavingBrokers(ctx, first, end)
	if err != nil {
		return err
	}
	if err := j.finishMoves(ctx); err != nil {
		return err
	}
	if len(ids) == 0 {
		return nil
	}
	args := append([]string{"cluster", "decommission", "--execute", "--throttle", j.throttle}, ids...)
	const noInput = ""
	_, err = j.run(ctx, noInput, args...)
	return err
}

// leavingBrokers returns the ids of the brokers with ordinals in [first, end). It omits those that neither run nor have replicas,
// because the cluster does not list them. The brokers with lower ordinals stay, and it is an error if one of them is down.
func (j job) leavingBrokers(ctx context.Context, first, end int) (ids []string, err error) {
	out, err := j.describeCluster(ctx)
	if err != nil {
		return nil, err
	}
	var described cluster.Described
	if err := json.Unmarshal([]byte(out), &described); err != nil {
		return nil, err
	}
	for _, b := range described.Brokers {
		ordinal := int(b.ID) - j.spec.FirstBrokerID
		switch {
		case ordinal < 0 || ordinal >= end: // not a pod of this StatefulSet
		case ordinal >= first:
			ids = append(ids, strconv.Itoa(int(b.ID)))
		case !b.Running:
			return nil, fmt.Errorf("broker %d is down, and it must take over replicas: repair the pod %s-%d first", b.ID, j.name, ordinal)
		}
	}
	return ids, nil
}
