package kubernetes

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	nodeIP        = "10.244.0.1" // of scripts/kubernetes, in its own network namespace
	clusterDomain = "cluster.svc.cluster.local"
)

// oddPassword has the characters that are special in properties files and in JAAS.
const oddPassword = ` a"b\c,d=e%f${env:HOME};#`

// securedCluster is three brokers on the chart's own ensemble, with all that the chart can do.
type securedCluster struct {
	*release
	ca    *harness.CA
	users map[string]string
}

// TestKubernetesCluster upgrades, breaks and scales a cluster while clients inside and outside produce.
func TestKubernetesCluster(t *testing.T) {
	c := securedCluster{
		release: runningRelease(t, "cluster", "brokers=3", "zookeeper.servers=3", "racks.enabled=true",
			"tls.secret=tls", "auth.secret=users", "external.type=NodePort", "external.nodePort=31000"),
		ca:    harness.NewCA(t, "ca"),
		users: map[string]string{"broker": oddPassword + "1", "admin": oddPassword, "leaver": "secret\n"},
	}
	c.setCertificate(c.ca, "first")
	c.setSecret("users", c.users)
	c.upgrade()
	outside := c.access(nodeIP+":31000", "admin", oddPassword)
	load := startTraffic(c.release, outside, c.access("kafka."+clusterDomain+":9092", "admin", oddPassword))

	load.step("install", c.checkInstallation)
	load.step("new image", c.upgradeImage)
	load.step("partition without a spare replica", c.upgradeWaitsForReplicas)
	load.step("wrong setting", c.upgradeHaltsAtWrongSetting)
	load.step("broker without peers", c.fencedBrokerKeepsItsPod)
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", 1)
	faults := c.faults()
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	for i := range harness.FromEnvironment(t, "CLUSTER_FAULTS", len(faults)) {
		fault := faults[i%len(faults)]
		load.step(fault.name, func() {
			fault.cause(random.IntN(3))
			c.awaitReady("zookeeper", 3)
			c.awaitReady("broker", 3)
		})
	}
	load.step("new settings of ZooKeeper", func() {
		c.upgrade("zookeeper.heap=400m")
		c.kubectl("rollout", "status", "statefulset/kafka-zookeeper", "--timeout", patience.String())
	})
	load.step("scale up and down", c.scale)
	load.step("changed Secrets", c.changeSecrets)
	load.step("new password of the brokers", c.changeOwnPassword)
	load.verify()
}

func (c securedCluster) access(address, user, password string) []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(address), kgo.DialTLSConfig(c.ca.Client("")), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())}
}

func (c securedCluster) login(user, password string) error {
	client := newClient(c.t, c.access(nodeIP+":31000", user, password))
	defer client.Close()
	return client.Ping(c.t.Context())
}

func (c securedCluster) checkInstallation() {
	t := c.t
	if out := c.gracchus("cluster"); strings.Count(out, "\tzone-a\t") != 3 {
		t.Errorf("the brokers are not in the node's zone:\n%s", out)
	}
	for _, pod := range []string{"kafka-0", "kafka-zookeeper-0"} {
		if user := c.must(c.shell(pod, "", "id -u")); user != "1000\n" {
			t.Errorf("%s runs as user %s", pod, user)
		}
		refusal(t, "Read-only file system")(c.shell(pod, "", "touch /usr/file"))
		refusal(t, "No such file")(c.shell(pod, "", "ls /var/run/secrets/kubernetes.io/serviceaccount/token"))
	}
	if err := c.login("leaver", "secret"); err != nil {
		t.Error(err)
	}
	if err := c.login("admin", "wrong"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a wrong password gives %v", err)
	}
	stranger := newClient(t, c.access(nodeIP+":31000", "leaver", "secret"))
	if err := stranger.ProduceSync(t.Context(), &kgo.Record{Topic: loadTopic}).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a user without an ACL gets %v", err)
	}
	stranger.Close()
	c.checkZooKeeperIsClosed()

	response, err := new(http.Client{Transport: &http.Transport{}}).Get("http://kafka-1.kafka-brokers." + clusterDomain + ":9644/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if metrics, err := io.ReadAll(response.Body); !strings.Contains(string(metrics), `topic="load"`) {
		t.Errorf("the metrics lack the topic: %s, %v", response.Status, err)
	}
}

func (c securedCluster) checkZooKeeperIsClosed() {
	conn, _, err := zk.Connect([]string{"kafka-zookeeper-0.kafka-zookeeper." + clusterDomain}, 10*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	if _, _, err := conn.Get("/config/users/admin"); err == nil {
		c.t.Error("ZooKeeper serves a client without a password")
	}
	c.awaitLog("kafka-zookeeper-0", "authentication")
}

func (c securedCluster) upgradeImage() {
	if fewest := c.fewestReady(func() { c.upgrade("image.tag=0.2.0") }); fewest != 2 {
		c.t.Errorf("the fewest ready brokers were %d, want 2", fewest)
	}
	for i := range 3 {
		if version := c.must(c.shell(c.pod(i), "", "gracchus version")); !strings.Contains(version, " 0.2.0") {
			c.t.Errorf("%s has %s", c.pod(i), version)
		}
	}
}

func (c securedCluster) upgradeWaitsForReplicas() {
	c.createOn(2, "single")
	before := c.identities("kafka-0", "kafka-1", "kafka-2")
	c.values = append(c.values, "podAnnotations.restart=first")
	refusal(c.t, "kafka-roll")(c.tryUpgrade("--timeout", "20s"))
	c.awaitLog("job/kafka-roll", "single-0: the minimum is 1")
	if c.identities("kafka-0", "kafka-1", "kafka-2") != before {
		c.t.Fatal("the upgrade has stopped a broker, although broker 2 has the only replica of a partition")
	}
	c.gracchus("topic", "alter", "single", "--replication-factor", "3", "--execute")
	c.awaitLog("job/kafka-roll", "All pods are up to date and ready.")
	c.upgrade()
}

func (c securedCluster) upgradeHaltsAtWrongSetting() {
	before := c.identities("kafka-0", "kafka-1")
	refusal(c.t, "kafka-roll")(c.tryUpgrade("--timeout", "20s", "--set", `properties.log\.retention\.hours=long`))
	c.awaitLog("job/kafka-roll", "kafka-2 is not ready: CrashLoopBackOff")
	c.awaitLog("job/kafka-roll", "log.retention.hours")
	c.must(c.try("helm", "", "rollback", c.name, "--timeout", patience.String()))
	c.awaitReady("broker", 3)
	if c.identities("kafka-0", "kafka-1") != before {
		c.t.Error("the wrong upgrade or its rollback has stopped a second broker")
	}
}

type fault struct {
	name  string
	cause func(ordinal int)
}

func (c securedCluster) faults() []fault {
	zookeeper := func(ordinal int) string { return fmt.Sprint("kafka-zookeeper-", ordinal) }
	return []fault{
		{"delete a broker", func(i int) { c.kubectl("delete", "pod", c.pod(i)) }},
		{"kill -9 a broker", func(i int) { c.kill(c.pod(i)) }},
		{"delete a ZooKeeper", func(i int) { c.kubectl("delete", "pod", zookeeper(i)) }},
		{"delete a broker by force", func(i int) { c.kubectl("delete", "pod", c.pod(i), "--force", "--grace-period", "0") }},
		{"kill -9 a ZooKeeper, and delete a broker", func(i int) { c.kill(zookeeper(i)); c.kubectl("delete", "pod", c.pod(i)) }},
		{"delete all pods", func(int) { c.kubectl("delete", "pods", "-l", "app.kubernetes.io/component in (broker, zookeeper)") }},
	}
}

func (c securedCluster) scale() {
	t := c.t
	before := c.identities("kafka-0", "kafka-1", "kafka-2")
	c.upgrade("brokers=5")
	c.gracchus("cluster", "balance", "--execute")
	c.createOn(4, "last")
	refusal(t, "scale the brokers with helm upgrade")(c.tryKubectl("scale", "statefulset", "kafka", "--replicas", "3"))
	refusal(t, "the removed brokers may have replicas")(c.tryUpgrade("--no-hooks", "--set", "brokers=3"))
	c.awaitReady("broker", 5)

	c.upgrade("brokers=3")
	c.awaitReady("broker", 3)
	if out := c.gracchus("cluster"); strings.Count(out, "\n") != 3 {
		t.Errorf("removed brokers still have replicas:\n%s", out)
	}
	if out := c.gracchus("consume", "last", "--exit"); out != "precious\n" {
		t.Errorf("the topic of the removed broker has %q", out)
	}

	refusal(t, "kafka-prepare")(c.tryUpgrade("--set", "brokers=2"))
	c.awaitLog("job/kafka-prepare", "the upgrade is refused, and all 3 brokers stay")
	c.upgrade()
	c.awaitLog("job/kafka-roll", "An earlier scale-down was given up")
	if c.identities("kafka-0", "kafka-1", "kafka-2") != before {
		t.Error("scaling has restarted a broker that stays")
	}
}

func (c securedCluster) changeSecrets() {
	before := c.identities("kafka-0", "kafka-1", "kafka-2")
	c.setCertificate(c.ca, "second")
	delete(c.users, "leaver")
	c.users["joiner"] = oddPassword
	c.setSecret("users", c.users)
	for i := range 3 {
		poller.UntilNil(c.t, "the broker responds at its node port", func() error {
			conn, err := tls.Dial("tcp", fmt.Sprint(nodeIP, ":", 31001+i), c.ca.Client(""))
			if err != nil {
				return err
			}
			defer conn.Close()
			if name := conn.ConnectionState().PeerCertificates[0].Subject.CommonName; name != "second" {
				return fmt.Errorf("broker %d has the certificate %q", i, name)
			}
			return nil
		})
	}
	poller.UntilNil(c.t, "the removed user cannot log in", func() error {
		if err := c.login("leaver", "secret"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			return fmt.Errorf("the removed user gets %v", err)
		}
		return c.login("joiner", oddPassword)
	})
	if c.identities("kafka-0", "kafka-1", "kafka-2") != before {
		c.t.Error("the new Secrets have restarted a broker")
	}
}

func (c securedCluster) changeOwnPassword() {
	c.users["broker"] = "new"
	c.setSecret("users", c.users)
	c.kubectl("delete", "pod", "kafka-2")
	c.awaitLog("kafka-2", "differs from that of the running brokers")
	c.gracchus("topic", "list") // with the old password
	c.upgrade("maintenance=true")
	c.upgrade("maintenance=false")
}
