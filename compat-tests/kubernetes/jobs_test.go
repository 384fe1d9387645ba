package kubernetes

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func TestChartAsDependencyDescribesEveryPod(t *testing.T) {
	t.Parallel()
	r := &release{t: t, cluster: cluster{kubeconfig: os.DevNull, helm: harness.Fetch(t, "helm")}, name: "kafka", namespace: "test"}
	r.chart = parentChart(t, `
global: {region: north, podLabels: {team: data, part: any, app.kubernetes.io/component: any}, podAnnotations: {owner: data}}
gracchus:
  enabled: true
  declared: "topics: {}"
  podLabels: {part: broker}
  podAnnotations: {part: broker}
  resources: {limits: {cpu: 2}}
  zookeeper: {servers: 1, podLabels: {part: zookeeper}, podAnnotations: {part: zookeeper}, resources: {limits: {cpu: 2}}}
  jobs: {podLabels: {part: upgrade}, podAnnotations: {part: upgrade}, resources: {limits: {cpu: 2}}}`)
	pods := 0
	for name, o := range parseObjects(t, r.manifests()) {
		for _, container := range o.Spec.Template.Spec.Containers {
			pods++
			labels, annotations := o.Spec.Template.Metadata.Labels, o.Spec.Template.Metadata.Annotations
			got := fmt.Sprintln(labels["team"], annotations["owner"], labels["part"], annotations["part"], container.Resources.Limits["cpu"])
			if want := fmt.Sprintf("data data %s %[1]s 2\n", labels["app.kubernetes.io/component"]); got != want || labels["part"] == "any" {
				t.Errorf("%s has %q, want %q", name, got, want)
			}
		}
	}
	if pods != 6 {
		t.Errorf("the chart has %d kinds of pods, want 6", pods)
	}
	if text := r.manifests("--set", "gracchus.enabled=false"); strings.TrimSpace(text) != "" {
		t.Errorf("the disabled chart renders:\n%s", text)
	}
}

// Argo CD renders the chart again and again, and syncs if an object differs that is no hook.
func TestChartForArgoCD(t *testing.T) {
	t.Parallel()
	const values = "brokers=3,zookeeper.servers=3,declared.topics.orders.partitions="
	first, err := render(t, values+"1")
	if second, _ := render(t, values+"1"); err != nil || first != second {
		t.Fatalf("the same values give other objects: %v", err)
	}
	all := parseObjects(t, first)
	for name, want := range map[string]string{
		"ServiceAccount/kafka-upgrade": " -2", "Role/kafka-upgrade": " -2", "RoleBinding/kafka-upgrade": " -2", "Secret/kafka-zookeeper": " ",
		"Job/kafka-prepare": "Sync -1", "Job/kafka-repair": "Sync 0", "Job/kafka-roll": "PostSync 0", "Job/kafka-apply": "PostSync 1",
	} {
		annotations := all[name].Metadata.Annotations
		if got := annotations["argocd.argoproj.io/hook"] + " " + annotations["argocd.argoproj.io/sync-wave"]; got != want {
			t.Errorf("%s has the hook and wave %q, want %q", name, got, want)
		}
	}
	before, after := all["StatefulSet/kafka"], objects(t, values+"2")["StatefulSet/kafka"]
	if reflect.DeepEqual(before.Metadata, after.Metadata) || !reflect.DeepEqual(before.Spec, after.Spec) {
		t.Error("a change of declared must change the StatefulSet, but not its pods")
	}
}

func TestChartDeclaredArrivesAsWritten(t *testing.T) {
	t.Parallel()
	received := func(values string, flags ...string) string {
		text, err := renderFile(t, values, flags...)
		if err != nil {
			return err.Error()
		}
		file, _ := base64.StdEncoding.DecodeString(parseObjects(t, text)["Job/kafka-gracchus-apply"].Spec.Template.Metadata.Annotations["gracchus/declared"])
		return string(file)
	}
	const file = "\ufeff# {{ .Values }} $(HOME) é\r\n---\r\ntopics: {0123: {}, on: {}}\r\n"
	if got := received("", "--set-file", "declared="+writeFile(t, filepath.Join(t.TempDir(), "file"), file)); got != file {
		t.Errorf("the Job gets %q", got)
	}
	shows(t, received("declared: {topics: {a: {config: {retention.ms: 604800000000}}, b: }}"), "retention.ms: 604800000000\n", "b:")
	shows(t, received("declared: "+strings.Repeat("a", 128<<10+1)), "more than 128 KiB")
	if got := received("{declared: 'topics: {}', maintenance: true}"); got != "" {
		t.Errorf("during maintenance, a Job gets %q", got)
	}
}

func TestChartGivesJobsTheStartTimeout(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{"{}": "--start-timeout=600s", "jobs: {startTimeoutSeconds: 20}": "--start-timeout=20s"} {
		text, err := renderFile(t, values)
		if err != nil {
			t.Fatal(err)
		}
		shows(t, text, want)
	}
}

func TestChartLimitsJobsWithBlankValues(t *testing.T) {
	t.Parallel()
	all := objects(t, "jobs=null,declared=a")
	if limit := all["Job/kafka-roll"].Spec.Template.Spec.Containers[0].Resources.Limits["memory"]; limit != "1Gi" {
		t.Errorf("the Job has the memory limit %q", limit)
	}
}
