package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// patience bounds each wait for Kubernetes. Its parts and all pods may share two cores.
const patience = 10 * time.Minute

func chart() string { return filepath.Join(harness.Repository(), "charts", "gracchus") }

// cluster is the way to a Kubernetes.
type cluster struct{ kubeconfig, kubectl, helm string }

// release is a Helm release in a namespace that enforces the Pod Security Standard "restricted".
type release struct {
	t         *testing.T
	cluster   cluster
	name      string // also of its StatefulSet
	namespace string
	values    []string // for --set
	flags     []string // further ones for Helm
	chart     string   // empty: that of the repository
}

func (c cluster) newRelease(t *testing.T, namespace string, values ...string) *release {
	r := &release{t: t, cluster: c, name: "kafka", namespace: namespace, values: values}
	r.kubectl("create", "namespace", namespace)
	r.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")
	return r
}

// try runs kubectl or helm. It returns the standard output. The error has both outputs.
func (r *release) try(program, input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, append([]string{"--kubeconfig", r.cluster.kubeconfig, "--namespace", r.namespace}, args...)...)
	var messages strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &messages
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", filepath.Base(program), strings.Join(args, " "), err, out, &messages)
	}
	return string(out), err
}

func (r *release) must(out string, err error) string {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
	return out
}

func (r *release) tryKubectl(args ...string) (string, error) {
	return r.try(r.cluster.kubectl, "", args...)
}

func (r *release) kubectl(args ...string) string {
	r.t.Helper()
	return r.must(r.tryKubectl(args...))
}

// tryUpgrade installs or upgrades the release, with its values and these flags.
func (r *release) tryUpgrade(flags ...string) (string, error) {
	return r.helm([]string{"upgrade", "--install", "--timeout", patience.String()}, flags...)
}

// manifests renders the release without the cluster.
func (r *release) manifests(flags ...string) string {
	r.t.Helper()
	return r.must(r.helm([]string{"template"}, flags...))
}

// helm runs a command that takes the release's name, chart and values.
func (r *release) helm(command []string, flags ...string) (string, error) {
	args := slices.Concat(command, []string{r.name, cmp.Or(r.chart, chart()), "--set", "fullnameOverride=" + r.name}, r.flags)
	for _, value := range r.values {
		args = append(args, "--set", value)
	}
	return r.try(r.cluster.helm, "", append(args, flags...)...)
}

// upgrade installs or upgrades the release. It keeps these values for later upgrades.
func (r *release) upgrade(values ...string) {
	r.t.Helper()
	r.values = append(r.values, values...)
	r.must(r.tryUpgrade())
}

// refusal returns a function that fails the test unless a command has failed with this text.
func refusal(t *testing.T, want string) func(string, error) {
	return func(out string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("want a failure with %q, got: %v\n%s", want, err, out)
		}
	}
}

// setSecret creates or replaces a Secret.
func (r *release) setSecret(name string, content map[string]string) {
	r.t.Helper()
	secret, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Secret", "metadata": map[string]string{"name": name}, "stringData": content})
	if err != nil {
		r.t.Fatal(err)
	}
	verb := "replace"
	if r.kubectl("get", "secret", name, "--ignore-not-found") == "" {
		verb = "create"
	}
	r.must(r.try(r.cluster.kubectl, string(secret), verb, "-f", "-"))
}

// poller has long pauses, because most of its checks start kubectl.
var poller = poll.Within(patience).Every(250 * time.Millisecond)

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// setCertificate puts a new certificate of the brokers into the Secret "tls".
func (r *release) setCertificate(ca *harness.CA, name string) {
	r.t.Helper()
	both := readFile(r.t, ca.IssueFor(name, "*.kafka-brokers."+r.domain(), "kafka."+r.domain(), nodeIP))
	r.setSecret("tls", map[string]string{"tls.crt": both, "tls.key": both, "ca.crt": readFile(r.t, ca.File)})
}

func (r *release) domain() string { return r.namespace + ".svc.cluster.local" }

// bootstrap is the address for clients inside Kubernetes.
func (r *release) bootstrap() string { return r.name + "." + r.domain() + ":9092" }

// shows fails the test unless a text has all these parts, in this order.
func shows(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("want %q, got:\n%s", parts, text)
		}
	}
}
