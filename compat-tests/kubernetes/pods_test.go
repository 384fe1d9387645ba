package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// runningRelease returns a release in the Kubernetes of scripts/torture. It removes the release at the end.
func runningRelease(t *testing.T, namespace string, values ...string) *release {
	if os.Getenv("KUBERNETES_DIST") == "" { // so the test never uses a developer's own cluster
		t.Skip(`this test needs "scripts/torture kubernetes"`)
	}
	r := cluster{os.Getenv("KUBECONFIG"), "kubectl", "helm"}.newRelease(t, namespace, values...)
	t.Cleanup(func() {
		if t.Failed() {
			r.logState()
		}
		r.must(r.try(r.cluster.helm, "", "uninstall", r.name, "--ignore-not-found"))
		r.kubectl("delete", "namespace", namespace)
	})
	return r
}

func (r *release) logState() {
	for _, args := range [][]string{
		{"get", "pods", "-o", "wide"},
		{"get", "events", "--field-selector", "type=Warning"},
		{"logs", "-l", "app.kubernetes.io/name=gracchus", "--prefix", "--tail", "25", "--ignore-errors"},
	} {
		out, err := r.tryKubectl(args...)
		r.t.Log(out, err)
	}
}

func (r *release) pod(ordinal int) string { return fmt.Sprint(r.name, "-", ordinal) }

// gracchus runs a command in the first broker's pod.
func (r *release) gracchus(args ...string) string {
	r.t.Helper()
	return r.kubectl(append([]string{"exec", r.pod(0), "--", "gracchus"}, args...)...)
}

// shell runs a shell command in a pod.
func (r *release) shell(pod, input, command string) (string, error) {
	return r.try(r.cluster.kubectl, input, "exec", "-i", pod, "--", "sh", "-c", command)
}

// pods lists the pods of a component: broker or zookeeper.
func (r *release) pods(component string) ([]kubeapi.Pod, error) {
	out, err := r.tryKubectl("get", "pods", "-o", "json", "-l", "app.kubernetes.io/instance="+r.name+",app.kubernetes.io/component="+component)
	if err != nil {
		return nil, err
	}
	var list struct{ Items []kubeapi.Pod }
	err = json.Unmarshal([]byte(out), &list)
	return list.Items, err
}

func countReady(pods []kubeapi.Pod) (ready int) {
	for _, pod := range pods {
		if pod.Ready() && !pod.Terminating() {
			ready++
		}
	}
	return ready
}

func (r *release) awaitReady(component string, want int) {
	r.t.Helper()
	poller.UntilNil(r.t, "the pods are ready", func() error {
		pods, err := r.pods(component)
		if err == nil && (len(pods) != want || countReady(pods) != want) {
			err = fmt.Errorf("%d of %d %s pods are ready, want %d", countReady(pods), len(pods), component, want)
		}
		return err
	})
}

// identities returns a text that changes when one of these pods is replaced, or its container restarts.
func (r *release) identities(pods ...string) (text string) {
	r.t.Helper()
	for _, pod := range pods {
		text += r.kubectl("get", "pod", pod, "-o", "jsonpath={.metadata.uid}/{.status.containerStatuses[0].restartCount}/{.metadata.deletionTimestamp} ")
	}
	return text
}

// container returns containerd's id of a pod's container.
func (r *release) container(pod string) string {
	r.t.Helper()
	_, id, _ := strings.Cut(r.kubectl("get", "pod", pod, "-o", "jsonpath={.status.containerStatuses[0].containerID}"), "://")
	return id
}

// kill ends a pod's container with SIGKILL, and waits until the kubelet has started it again.
func (r *release) kill(pod string) {
	r.t.Helper()
	before := r.identities(pod)
	harness.Run(r.t, time.Minute, exec.Command("ctr", "tasks", "kill", "--signal", "SIGKILL", r.container(pod)))
	poller.UntilNil(r.t, "the pod restarts", func() error {
		if r.identities(pod) == before {
			return fmt.Errorf("%s has not restarted", pod)
		}
		return nil
	})
}

// fewestReady returns the lowest number of ready brokers that it has seen during an action.
func (r *release) fewestReady(action func()) int {
	fewest := -1
	ctx, stop := context.WithCancel(r.t.Context())
	defer stop()
	var watching sync.WaitGroup
	watching.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(250 * time.Millisecond) {
			if pods, err := r.pods("broker"); err == nil && (fewest < 0 || countReady(pods) < fewest) {
				fewest = countReady(pods)
			}
		}
	})
	action()
	stop()
	watching.Wait()
	return fewest
}

// awaitLog waits until the log of a pod or a Job has a text.
func (r *release) awaitLog(object, want string) {
	r.t.Helper()
	poller.UntilNil(r.t, "the log has the text", func() error {
		log, err := r.tryKubectl("logs", object)
		if err == nil && !strings.Contains(log, want) {
			err = fmt.Errorf("the log of %s lacks %q:\n%s", object, want, log)
		}
		return err
	})
}

// createOn creates a topic whose only replica is on a broker, with one record.
func (r *release) createOn(broker int, topic string) {
	r.gracchus("topic", "create", topic, "--partitions", "1", "--replication-factor", "1", "--config", "min.insync.replicas=1")
	r.gracchus("topic", "move", topic, "--to", fmt.Sprint(broker), "--execute")
	r.must(r.shell("kafka-0", "precious\n", "gracchus produce "+topic))
}

// withoutRestart fails the test if an action restarts one of the first brokers.
func (r *release) withoutRestart(brokers int, action func()) {
	r.t.Helper()
	var pods []string
	for i := range brokers {
		pods = append(pods, r.pod(i))
	}
	before := r.identities(pods...)
	action()
	if after := r.identities(pods...); after != before {
		r.t.Errorf("a pod has restarted: %s became %s", before, after)
	}
}
