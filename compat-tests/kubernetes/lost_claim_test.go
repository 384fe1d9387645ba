package kubernetes

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestKubernetesLostClaim stops the brokers one after the other, and deletes the claim of the last one. That one returns
// first, with an empty volume. Its partitions wait for the other pods, and these must be able to start meanwhile.
// An upgrade that begins during the wait stops that broker only after the wait.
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

	upgraded := make(chan error, 1)
	r.withoutRestart(1, func() {
		go func() {
			_, err := r.tryUpgrade("--set", "podAnnotations.restart=during-the-wait")
			upgraded <- err
		}()
		r.scheduleJobDespiteCordon("kafka-prepare")
		r.scheduleJobDespiteCordon("kafka-roll")
		r.awaitLog("job/kafka-roll", "Waiting: kafka-2 is not ready")
	})
	uncordon()
	if err := <-upgraded; err != nil {
		t.Fatal(err)
	}
	r.awaitLog("job/kafka-roll", "Restarting kafka-0, which is safe to stop.")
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
	poller.UntilNil(r.t, "the pod is patched", func() error {
		_, err := r.tryKubectl("patch", "pod", pod, "--type", "json", "--patch", tolerate)
		return err
	})
}

// scheduleJobDespiteCordon lets the next pod of a Job start.
func (r *release) scheduleJobDespiteCordon(job string) {
	r.t.Helper()
	var pod string
	poller.UntilNil(r.t, "the job has a pending pod", func() (err error) {
		pod, err = r.tryKubectl("get", "pods", "-l", "job-name="+job, "--field-selector", "status.phase=Pending", "-o", "jsonpath={.items[0].metadata.name}")
		return err
	})
	r.scheduleDespiteCordon(pod)
}

// replaceClaim deletes the claim of a pod that does not run. The StatefulSet creates a new claim with the next pod.
func (r *release) replaceClaim(pod string) {
	r.t.Helper()
	r.kubectl("delete", "persistentvolumeclaim", "data-"+pod)
	r.kubectl("delete", "pod", pod, "--ignore-not-found")
}
