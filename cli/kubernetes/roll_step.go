package kubernetes

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
)

const brokerContainer = "broker"

type action int

const (
	wait   action = iota
	evict         // stops a broker, if the disruption budget allows it
	remove        // deletes a pod whatever the budget says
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

// nextStep decides how a rolling restart continues. Outside of maintenance, it stops one of several serving brokers
// only if the broker says that it is safe to stop. It stops a ready one only if all pods are ready.
func nextStep(set kubeapi.StatefulSet, pods []kubeapi.Pod, maintenance bool, ask func(kubeapi.Pod) health) step {
	if !set.Observed() {
		return waitFor("Kubernetes has not seen the new StatefulSet yet.")
	}
	pods = slices.SortedFunc(slices.Values(pods), func(a, b kubeapi.Pod) int { return cmp.Compare(ordinal(b), ordinal(a)) })
	outdated := slices.DeleteFunc(slices.Clone(pods), func(p kubeapi.Pod) bool {
		return p.Terminating() || p.Revision() == set.Status.UpdateRevision
	})

	// Broken pods go first. So a corrected upgrade or a rollback repairs what a wrong one has done.
	for _, pod := range outdated {
		if maintenance {
			return step{remove, pod, fmt.Sprintf("Stopping %s for maintenance.", pod.Metadata.Name)}
		}
		h := health{idle: true}
		if pod.Runs(brokerContainer) {
			h = ask(pod)
		}
		if h.idle {
			return step{remove, pod, fmt.Sprintf("Replacing %s, which serves no clients.", pod.Metadata.Name)}
		}
		if h.safe && !pod.Ready() && !slices.ContainsFunc(pods, kubeapi.Pod.Terminating) {
			return step{remove, pod, fmt.Sprintf("Replacing %s, which is not ready and is safe to stop.", pod.Metadata.Name)}
		}
	}

	if reason := unsettled(set, pods); reason != "" {
		return waitFor("%s", reason)
	}
	if len(outdated) == 0 {
		return step{action: done, reason: "All pods are up to date and ready."}
	}
	pod := outdated[0]
	if set.Spec.Replicas == 1 {
		return step{evict, pod, fmt.Sprintf("Restarting %s. It is the only broker, so clients wait until it is back.", pod.Metadata.Name)}
	}
	if h := ask(pod); !h.safe {
		return waitFor("%s: %s", pod.Metadata.Name, h.reason)
	}
	return step{evict, pod, fmt.Sprintf("Restarting %s, which is safe to stop.", pod.Metadata.Name)}
}

// unsettled says why the StatefulSet does not have exactly its pods, all of them ready. It returns "" if it has.
func unsettled(set kubeapi.StatefulSet, pods []kubeapi.Pod) string {
	for _, pod := range pods {
		switch name := pod.Metadata.Name; {
		case pod.Terminating() || ordinal(pod) >= set.Spec.Replicas:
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
