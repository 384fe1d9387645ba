package kubernetes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
)

// This file decides the next step of the Jobs that restart brokers. It changes nothing itself: roll.go carries out the steps.

const brokerContainer = "broker"

type action int

const (
	wait   action = iota
	evict         // stops a broker, if the disruption budget allows it
	remove        // deletes a pod whatever the budget says
	giveUp
	done
)

// step is one decision of a rolling restart.
type step struct {
	action action
	pod    kubeapi.Pod
	reason string // for the Job's log
}

func waitFor(format string, args ...any) step {
	return step{action: wait, reason: "Waiting: " + fmt.Sprintf(format, args...)}
}

// plan decides the next step of a Job. The function ask returns what the broker in a pod says about itself.
type plan func(set kubeapi.StatefulSet, pods []kubeapi.Pod, ask func(kubeapi.Pod) health) step

// nextStep is the plan of a rolling restart. It first lets nextRepair replace the broken pods. Once all pods are ready, it
// restarts the next outdated one, as soon as its broker says that it is safe to stop. A single broker is restarted without asking.
func nextStep(set kubeapi.StatefulSet, pods []kubeapi.Pod, ask func(kubeapi.Pod) health) step {
	if next := nextRepair(set, pods, ask); next.action != done {
		return next
	}
	outdated := outdatedPods(set, pods)
	if len(outdated) == 0 {
		return step{action: done, reason: "All pods are up to date and ready."}
	}
	pod := outdated[0]
	if set.Spec.Replicas == 1 {
		return step{
			action: evict,
			pod:    pod,
			reason: fmt.Sprintf("Restarting %s. It is the only broker, so clients wait until it is back.", pod.Metadata.Name),
		}
	}
	if h := ask(pod); !h.safe {
		return waitFor("%s: %s", pod.Metadata.Name, h.reason)
	}
	return step{action: evict, pod: pod, reason: fmt.Sprintf("Restarting %s, which is safe to stop.", pod.Metadata.Name)}
}

// nextRepair is the plan that replaces the outdated pods that are broken. This lets a corrected upgrade or a rollback repair
// what a wrong upgrade has done. It also replaces the pods when maintenance begins or ends. It is done when all pods are ready.
func nextRepair(set kubeapi.StatefulSet, pods []kubeapi.Pod, ask func(kubeapi.Pod) health) step {
	if !set.Observed() {
		return waitFor("Kubernetes has not seen the new StatefulSet yet.")
	}
	var stuck string // why a pod cannot be replaced, although it is not ready
	for _, pod := range outdatedPods(set, pods) {
		if reason := reasonToRemoveUnasked(set, pods, pod); reason != "" {
			return step{action: remove, pod: pod, reason: reason}
		}
		if pod.Ready() {
			continue // it needs no repair
		}
		// The pod is not ready, but its broker may be running. Ask the broker whether it can be stopped.
		name := pod.Metadata.Name
		h := ask(pod)
		// A partition could be waiting for the logs that this pod is recovering, in order to elect its leader. Each broker with a
		// replica of a waiting partition reports hasAwaitedLog. So if any pod reports it, assume that this pod's logs are needed too.
		hasAwaitedLog := func(other kubeapi.Pod) bool { return ask(other).hasAwaitedLog }
		switch {
		case h.recovering && slices.ContainsFunc(pods, hasAwaitedLog):
			stuck = fmt.Sprintf("The Job lets %s recover its logs, because a partition may wait for them.", name)
		case h.servesNoClients:
			return step{action: remove, pod: pod, reason: fmt.Sprintf("Replacing %s, which serves no clients.", name)}
		case !h.safe:
			stuck = fmt.Sprintf("The Job cannot replace %s: %s", name, h.reason)
		case slices.ContainsFunc(pods, kubeapi.Pod.Terminating):
			continue // another pod is still stopping, and only one broker may stop at a time
		default:
			return step{action: remove, pod: pod, reason: fmt.Sprintf("Replacing %s, which is not ready and is safe to stop.", name)}
		}
	}

	if reason := unsettled(set, pods); reason != "" {
		return waitFor("%s", strings.TrimSpace(reason+" "+stuck))
	}
	return step{action: done, reason: "All pods are ready."}
}

// reasonToRemoveUnasked says why an outdated pod is removed without asking its broker, or returns "".
func reasonToRemoveUnasked(set kubeapi.StatefulSet, pods []kubeapi.Pod, pod kubeapi.Pod) string {
	name := pod.Metadata.Name
	brokerIsDown := !pod.Ready() && pod.IsDown(brokerContainer)
	isOnlyBroker := set.Spec.Replicas == 1 && len(pods) == 1
	switch {
	case inMaintenance(set.Spec.Template.Metadata): // read from the StatefulSet, because the Job's own values may be outdated
		return fmt.Sprintf("Stopping %s for maintenance.", name)
	case inMaintenance(pod.Metadata) || brokerIsDown: // in the first case, maintenance has ended
		return fmt.Sprintf("Replacing %s, which runs no broker.", name)
	case isOnlyBroker && !pod.Ready(): // a single broker never says that it is safe to stop
		return fmt.Sprintf("Replacing %s, which is the only broker and is not ready.", name)
	}
	return ""
}

// onlyWait is the plan that only waits. It is done when all pods are up to date and ready.
func onlyWait(set kubeapi.StatefulSet, pods []kubeapi.Pod, _ func(kubeapi.Pod) health) step {
	if !set.Observed() || unsettled(set, pods) != "" || len(outdatedPods(set, pods)) > 0 {
		return waitFor("not all pods are up to date and ready.")
	}
	return step{action: done, reason: "All pods are ready."}
}

// outdatedPods returns the pods that an upgrade must still stop, the highest ordinal first.
func outdatedPods(set kubeapi.StatefulSet, pods []kubeapi.Pod) []kubeapi.Pod {
	return slices.DeleteFunc(lastFirst(pods), func(p kubeapi.Pod) bool {
		return p.Terminating() || p.Revision() == set.Status.UpdateRevision
	})
}

func lastFirst(pods []kubeapi.Pod) []kubeapi.Pod {
	return slices.SortedFunc(slices.Values(pods), func(a, b kubeapi.Pod) int { return cmp.Compare(ordinal(b), ordinal(a)) })
}

// inMaintenance reports whether a pod, or a template of pods, has maintenance=true. It ignores the other fields of the
// annotation, which another release of the chart may have written.
func inMaintenance(pod kubeapi.Metadata) bool {
	var spec struct{ Maintenance bool }
	err := json.Unmarshal([]byte(pod.Annotations["gracchus/spec"]), &spec)
	return err == nil && spec.Maintenance
}

// unsettled returns "" if the StatefulSet has the wanted number of pods and all are ready. Otherwise it says what is wrong.
func unsettled(set kubeapi.StatefulSet, pods []kubeapi.Pod) string {
	for _, pod := range lastFirst(pods) {
		name := pod.Metadata.Name
		switch {
		case pod.Terminating() || ordinal(pod) >= set.Spec.Replicas: // a scale-down removes the pods with the highest numbers
			return name + " is stopping."
		case !pod.Ready():
			return fmt.Sprintf("%s is not ready: %s", name, cmp.Or(pod.Obstacle(), "its broker starts, or catches up."))
		}
	}
	if len(pods) < set.Spec.Replicas {
		return fmt.Sprintf("%d of %d pods exist.", len(pods), set.Spec.Replicas)
	}
	return ""
}

func ordinal(pod kubeapi.Pod) int {
	n, _ := kubeapi.Ordinal(pod.Metadata.Name) // the StatefulSet has chosen the name
	return n
}
