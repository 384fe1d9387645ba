package kubernetes

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestKubernetesLostClaim stops the brokers one after the other, and deletes the claim of the last one. That one returns
// first, with an empty volume. Its partitions wait for the other pods, and these must be able to start meanwhile.
func TestKubernetesLostClaim(t *testing.T) {
	r := runningRelease(t, "claim", "brokers=3", "zookeeper.servers=1")
	r.upgrade()
	load := startTraffic(r, []kgo.Opt{kgo.SeedBrokers(r.bootstrap())})
	load.step("install", func() {})
	load.stop()

	uncordon := r.cordon()
	for _, ordinal := range []int{2, 1, 0} {
		r.kubectl("delete", "pod", r.pod(ordinal))
	}
	last := r.pod(0)
	r.replaceClaim(last)
	r.scheduleDespiteCordon(last)
	r.awaitLog(last, "a partition waits for other replicas")
	t.Logf("while the partitions wait:\n%s", r.kubectl("get", "pods"))
	r.withoutRestart(1, func() {
		uncordon()
		r.awaitReady("broker", 3)
	})
	load.verify()
}

// cordon keeps new pods from starting, until the test calls the result or ends.
func (r *release) cordon() (uncordon func()) {
	r.t.Helper()
	const allNodes = "kubernetes.io/os=linux"
	r.kubectl("cordon", "-l", allNodes)
	uncordon = func() { r.kubectl("uncordon", "-l", allNodes) }
	r.t.Cleanup(uncordon)
	return uncordon
}

// scheduleDespiteCordon lets one pod start. It waits until the StatefulSet has created the pod.
func (r *release) scheduleDespiteCordon(pod string) {
	r.t.Helper()
	const tolerate = `[{"op": "add", "path": "/spec/tolerations/-", "value": {"key": "node.kubernetes.io/unschedulable", "operator": "Exists"}}]`
	await(r.t, func() error {
		_, err := r.tryKubectl("patch", "pod", pod, "--type", "json", "--patch", tolerate)
		return err
	})
}

// replaceClaim deletes the claim of a pod that does not run. The StatefulSet creates a new claim with the next pod.
func (r *release) replaceClaim(pod string) {
	r.t.Helper()
	r.kubectl("delete", "persistentvolumeclaim", "data-"+pod)
	r.kubectl("delete", "pod", pod, "--ignore-not-found")
}
