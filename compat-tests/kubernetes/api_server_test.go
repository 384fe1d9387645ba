package kubernetes

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// startAPIServer starts a Kubernetes without a node and without controllers. It stores and checks objects, and runs no pods.
func startAPIServer(t *testing.T) cluster {
	commands, dir := harness.Fetch(t, "kubernetes-api"), t.TempDir()
	write := func(name, content string) string { return writeFile(t, filepath.Join(dir, name), content) }
	etcd, peers := fmt.Sprint("http://127.0.0.1:", harness.FreePort(t)), fmt.Sprint("http://127.0.0.1:", harness.FreePort(t))
	harness.StartProcess(t, "etcd", exec.Command(filepath.Join(commands, "etcd"), "--data-dir", filepath.Join(dir, "etcd"),
		"--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers))

	ca, port, token := harness.NewCA(t, "ca"), fmt.Sprint(harness.FreePort(t)), rand.Text()
	key := ca.Issue("api", time.Hour)
	server := harness.StartProcess(t, "the API server", exec.Command(filepath.Join(commands, "kube-apiserver"), "--etcd-servers", etcd,
		"--bind-address", "127.0.0.1", "--secure-port", port, "--advertise-address", "127.0.0.1", "--endpoint-reconciler-type", "none",
		"--tls-cert-file", key, "--tls-private-key-file", key, "--service-cluster-ip-range", "10.96.0.0/16",
		"--authorization-mode", "RBAC", "--token-auth-file", write("tokens", token+",admin,admin,system:masters\n"),
		"--service-account-issuer", "https://localhost", "--service-account-key-file", key, "--service-account-signing-key-file", key))

	c := cluster{kubectl: filepath.Join(commands, "kubectl"), helm: harness.Fetch(t, "helm"), kubeconfig: write("kubeconfig", fmt.Sprintf(`
clusters: [{name: test, cluster: {server: "https://127.0.0.1:%s", certificate-authority: %q}}]
users: [{name: test, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
`, port, ca.File, token))}
	poller.UntilNil(t, "the API server is ready", func() error {
		if server.Ended() {
			t.Fatal(server.Tail(10))
		}
		_, err := (&release{cluster: c, namespace: "default"}).tryKubectl("get", "--raw", "/readyz")
		return err
	})
	return c
}

func TestChartOnAPIServer(t *testing.T) {
	t.Parallel()
	c := startAPIServer(t)

	// The server refuses unknown fields. It warns of pods that the standard "restricted" forbids.
	t.Run("validation", func(t *testing.T) {
		r := c.newRelease(t, "test")
		for _, values := range examples {
			r.must(r.try(c.kubectl, r.must(render(t, values)), "create", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", "-"))
		}
	})

	t.Run("guide to mirrors", func(t *testing.T) { checkMirrorGuide(t, c) })

	t.Run("old volumes", func(t *testing.T) {
		r := c.newRelease(t, "volumes")
		r.must(r.try(c.kubectl, `{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-kafka-1"},
			"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}`, "create", "-f", "-"))
		refusal(t, "data-kafka-1 belongs to a further broker")(r.tryUpgrade("--no-hooks"))
	})

	// With --reuse-values, Helm takes the defaults of the previous chart, which lack each value that is newer.
	t.Run("values of the previous chart", func(t *testing.T) {
		r := c.newRelease(t, "previous", "brokers=3", "zookeeper.servers=1", "declared.topics.orders.partitions=1")
		r.chart = harness.Fetch(t, "previous-chart")
		r.must(r.tryUpgrade("--no-hooks"))
		r.chart, r.values = "", nil
		r.must(r.tryUpgrade("--no-hooks", "--reuse-values"))
		shows(t, r.kubectl("get", "statefulset", "kafka", "-o", "jsonpath=replicas={.spec.replicas}"), "replicas=3")
		shows(t, r.must(r.try(c.helm, "", "get", "hooks", r.name)), "name: kafka-apply", "--start-timeout=600s", "memory: 1Gi")
	})

	t.Run("upgrades", func(t *testing.T) {
		r := c.newRelease(t, "upgrades", "brokers=3", "zookeeper.servers=3")
		upgrade := func(values string) (string, error) { return r.tryUpgrade("--no-hooks", "--set", values) }
		password := func() string { return r.kubectl("get", "secret", "kafka-zookeeper", "-o", "jsonpath={.data}") }
		r.must(upgrade("brokers=4"))
		first := password()

		poller.UntilNil(t, "the server has loaded the policy", func() error { // the server loads a new policy in the background
			if _, err := r.tryKubectl("scale", "statefulset", "kafka", "--replicas", "3", "--dry-run=server"); err == nil {
				return fmt.Errorf("kubectl scale can remove a broker")
			}
			return nil
		})
		refusal(t, "scale the brokers with helm upgrade")(r.tryKubectl("scale", "statefulset", "kafka", "--replicas", "0"))
		refusal(t, "the removed brokers may have replicas")(upgrade("brokers=3"))
		r.kubectl("annotate", "statefulset", "kafka", "gracchus/scale-down-to=3")
		refusal(t, "the removed brokers may have replicas")(upgrade("brokers=2"))
		r.must(upgrade("brokers=3"))

		refusal(t, "would delete the brokers kafka")(upgrade("fullnameOverride=other"))
		refusal(t, "firstBrokerId must stay 0")(upgrade("firstBrokerId=1"))
		refusal(t, "zookeeper.servers must stay 3")(upgrade("zookeeper.servers=5"))
		refusal(t, "upgrade with maintenance=true first")(upgrade("tls.secret=tls"))
		r.must(upgrade("tls.secret=tls,maintenance=true"))
		if first == "" || password() != first {
			t.Error("an upgrade has changed the password of ZooKeeper")
		}
	})
}
