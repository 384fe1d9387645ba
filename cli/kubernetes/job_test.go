package kubernetes

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/kubeapi"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
)

func withTopology(change string) string {
	return `{"firstBrokerId": "0", "servers": "3", "security": "a"` + change + `}`
}

func TestPrepareChecksTheUpgrade(t *testing.T) {
	running := fmt.Sprintf(`{"metadata": {"name": "k-2", "annotations": {"gracchus/topology": %q}}}`, withTopology(""))
	orphans := map[string]string{"pods": `{"items": [` + running + `]}`}
	check := func(j job, brokers int, want string) {
		t.Helper()
		if err := j.prepare(t.Context(), brokers); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v gives %v, want %q", j.self.Metadata.Annotations, err, want)
		}
	}
	for _, objects := range []map[string]string{{"statefulsets/k": running}, orphans} {
		j, _ := recordingJob(t, objects, nil)
		for change, want := range map[string]string{
			``: "<nil>",
			`, "firstBrokerId": "1", "maintenance": true`: "firstBrokerId must stay 0",
			`, "servers": "5", "maintenance": true`:       "zookeeper.servers must stay 3",
			`, "servers": "0"`:                            "another ZooKeeper",
			`, "servers": "0", "maintenance": true`:       "<nil>",
			`, "security": "b"`:                           "maintenance=true first",
			`, "security": "b", "maintenance": true`:      "<nil>",
		} {
			j.self.Metadata.Annotations = map[string]string{topologyAnnotation: withTopology(change)}
			check(j, 3, want)
		}
	}
	j, _ := recordingJob(t, orphans, nil)
	check(j, 2, "would delete k-2")
	j.name = "other"
	check(j, 3, "with another name")
	j, _ = recordingJob(t, map[string]string{"statefulsets/k": `{"metadata": {"name": "k"}}`}, nil) // not made by the chart
	j.self.Metadata.Annotations = map[string]string{topologyAnnotation: withTopology("")}
	check(j, 3, "gracchus/topology of k is missing")
	j, _ = recordingJob(t, nil, nil)
	check(j, 3, "404") // the pods are unknown

	j, _ = recordingJob(t, map[string]string{"pods": "{}"}, nil)
	j.spec.TLS = true // an installation needs no Secret yet
	check(j, 3, "<nil>")
	j.self.Metadata.Annotations = map[string]string{"gracchus/declared": base64.StdEncoding.EncodeToString([]byte("topix: {}"))}
	check(j, 3, "topix")
}

func TestPrepareRefusesAnotherSubject(t *testing.T) {
	for code, want := range map[int]bool{exit.Denied: true, exit.Failed: false, exit.Unreachable: false} {
		synctest.Test(t, func(t *testing.T) {
			j := job{spec: podconfig.Spec{TLS: true, Properties: map[string]string{"authorizer.class.name": "any"}}}
			next := exit.Unreachable // a network policy lets a new pod through after a moment
			j.runQuietly = func(context.Context, string, ...string) (string, error) {
				defer func() { next = code }()
				return "", &exit.Error{Code: next}
			}
			if err := j.checkSubject(t.Context()); (err != nil) != want {
				t.Errorf("after the exit code %d: %v", code, err)
			}
		})
	}
}

func TestZooKeeperPasswordIsSetOnce(t *testing.T) {
	for data, want := range map[string]bool{`null`: true, `{"jaas.conf": "YQ=="}`: false} {
		j, events := recordingJob(t, map[string]string{"secrets/k-zookeeper": `{"metadata": {"name": "k-zookeeper"}, "data": ` + data + `}`}, nil)
		err := j.setZooKeeperPassword(t.Context(), "{password} {password}")
		if err != nil || strings.Contains(events(), "jaas.conf") != want || strings.Contains(events(), "password") {
			t.Errorf("with the data %s: %v after %q", data, err, events())
		}
	}
}

func TestJobEndsBesideSidecar(t *testing.T) {
	drained, stop := context.WithCancel(t.Context())
	stop()
	for _, c := range []struct {
		ctx        context.Context
		containers int
		failure    error
		want       string
	}{
		{t.Context(), 1, nil, ""},
		{drained, 2, context.Canceled, ""},
		{t.Context(), 2, nil, `{"completions":0,"parallelism":0}}`},
		{t.Context(), 2, errors.New("refused"), `{"activeDeadlineSeconds":1}}`},
	} {
		j, events := recordingJob(t, map[string]string{"jobs/k-roll": "{}"}, nil)
		j.self.Metadata.Labels = map[string]string{"batch.kubernetes.io/job-name": "k-roll"}
		j.self.Spec.Containers = make([]struct{ Name string }, c.containers)
		err := j.endBesideSidecar(c.ctx, "", c.failure)
		if _, spec, _ := strings.Cut(events(), `"spec":`); err != nil || spec != c.want {
			t.Errorf("%v after %q, want %q", err, events(), c.want)
		}
	}
}

// Each case has the states of one pod, a minute apart. The limit is two minutes.
func TestStartTimer(t *testing.T) {
	for states, want := range map[string]string{
		"unready, unready crashed":                       "",
		"unready crashed, unready, unready crashed":      "CrashLoopBackOff: cause",
		"unready, unready, unready, unready":             "",
		"unready crashed, ready, unready crashed":        "",
		"old unready, old unready, old unready, missing": "",
		"missing, missing, missing":                      "does not exist",
	} {
		var set kubeapi.StatefulSet
		set.Spec.Replicas, set.Status.UpdateRevision = 1, "2"
		timer, got := startTimer{}, ""
		for minute, state := range strings.Split(states, ", ") {
			pods, _ := podsOf(t, []string{state})
			got = timer.overdue(set, pods, time.Unix(int64(minute)*60, 0), 2*time.Minute)
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", states, got, want)
		}
	}
}

func TestFailedInitContainerIsTheObstacle(t *testing.T) {
	var pod kubeapi.Pod
	err := json.Unmarshal([]byte(`{"status": {
		"initContainerStatuses": [{"state": {"terminated": {"reason": "Completed"}}}, {"state": {"terminated": {"reason": "Error", "message": "no zone\n"}}}],
		"containerStatuses": [{"state": {"waiting": {"reason": "PodInitializing"}}}]}}`), &pod)
	if got := pod.Obstacle(); err != nil || got != "Error: no zone" {
		t.Errorf("the obstacle is %q: %v", got, err)
	}
}
