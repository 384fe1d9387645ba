package kubernetes

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// wrongSetting crashes a broker at its start, and makes the Job give up soon.
const wrongSetting = `properties.log\.retention\.hours=long,jobs.startTimeoutSeconds=20`

// companyCluster is three brokers with mutual TLS, under a resource quota, network policies and a rule about labels.
type companyCluster struct {
	*release
	ca       *harness.CA
	declared string // the path of the file
}

// TestKubernetesCompany uses Helm as Flux does: it waits for the objects before it runs the hooks after an upgrade.
func TestKubernetesCompany(t *testing.T) {
	c := companyCluster{runningRelease(t, "company"), harness.NewCA(t, "ca"), filepath.Join(t.TempDir(), "declared.yaml")}
	c.flags = []string{"--wait", "--wait-for-jobs", "-f", "testdata/company-values.yaml", "--set-file", "declared=" + c.declared}
	c.kubectl("apply", "-f", "testdata/company-rules.yaml")
	c.setCertificate(c.ca, "kafka")
	c.declare("config: {retention.ms: 86400000}")
	c.upgrade()
	load := startTraffic(c.release, c.access("admin"), append(c.access("admin"), kgo.SeedBrokers(nodeIP+":31100")))

	load.step("network policies", c.checkPolicies)
	load.step("certificates and declared rights", c.checkUsers)
	load.step("changes of declared", func() { c.withoutRestart(3, c.changeDeclared) })
	load.step("corrected value", func() {
		c.withoutRestart(2, func() {
			refusal(t, "kafka-2 has not started within 20s")(c.tryUpgrade("--set", wrongSetting))
			c.upgrade()
		})
	})
	load.step("scale up and down", func() {
		c.upgrade("brokers=4")
		c.createOn(3, "last")
		c.upgrade("brokers=3")
		shows(t, c.gracchus("consume", "last", "--exit"), "precious")
	})
	load.step("larger volumes", func() { c.withoutRestart(3, c.enlargeVolumes) })
	load.step("refused Secret", func() { c.withoutRestart(3, c.refuseSecret) })
	load.verify()
}

func (c companyCluster) access(user string) []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(c.bootstrap()), kgo.DialTLSConfig(c.ca.Client(c.ca.Issue(user, 24*time.Hour)))}
}

// declare writes the file as an editor on Windows does.
func (c companyCluster) declare(line string) {
	writeFile(c.t, c.declared, "\ufeff"+strings.ReplaceAll(`topics:
  orders:
    partitions: 3
    `+line+`
acls:
  User:CN=alice,O=Example: [{topic: orders, allow: [Write]}]
`, "\n", "\r\n"))
}

func (c companyCluster) checkPolicies() {
	const probe = `for address in kafka-1.kafka-brokers/{9091,9092,9094,9644} kafka-zookeeper-{0,1,2}.kafka-zookeeper/{2181,2888,3888}; do
		if timeout 10 bash -c ": </dev/tcp/$address"; then echo ${address#*/}; fi
	done | sort -u`
	for pod, want := range map[string]string{
		"visitor-0": "9092 9094", "visitor-1": "9094 9644", "visitor-2": "9094", "kafka-0": "2181 9091 9092 9094",
	} {
		if got := strings.Join(strings.Fields(c.kubectl("exec", pod, "--", "bash", "-c", probe)), " "); got != want {
			c.t.Errorf("%s reaches the ports %s, want %s", pod, got, want)
		}
	}
}

func (c companyCluster) checkUsers() {
	for user, want := range map[string]error{"alice": nil, "bob": kerr.TopicAuthorizationFailed} {
		client := newClient(c.t, c.access(user))
		if err := client.ProduceSync(c.t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, want) {
			c.t.Errorf("%s gets %v, want %v", user, err, want)
		}
		client.Close()
	}
	for _, address := range []string{c.bootstrap(), nodeIP + ":31100"} {
		for _, file := range []string{"", harness.NewCA(c.t, "ca").Issue("admin", time.Hour)} {
			if newClient(c.t, nil, kgo.SeedBrokers(address), kgo.DialTLSConfig(c.ca.Client(file))).Ping(c.t.Context()) == nil {
				c.t.Errorf("%s serves a client without a certificate of its CA", address)
			}
		}
	}
}

func (c companyCluster) changeDeclared() {
	t := c.t
	c.declare("partitions: 4")
	_, err := c.tryUpgrade("--set", "podAnnotations.restart=now")
	shows(t, fmt.Sprint(err), "declared:4", "kafka-prepare")

	c.declare("config: {retention.ms: 7200000}")
	_, err = c.tryUpgrade()
	shows(t, fmt.Sprint(err), "retention.ms", "deletes records", "declaredAllowDataLoss=")
	c.hasRetention("86400000")
	c.upgrade(regexp.MustCompile(`declaredAllowDataLoss=[\w-]+`).FindString(err.Error()))
	c.hasRetention("7200000")

	c.declare("config: {retention.ms: 3600000}")
	refusal(t, "deletes records")(c.tryUpgrade())
	c.declare("config: {retention.ms: 86400000}")
	c.upgrade()
	c.must(c.try("helm", "", "rollback", c.name, "4", "--wait")) // the revision that allows the shorter retention
	c.hasRetention("86400000")
}

func (c companyCluster) hasRetention(want string) {
	c.t.Helper()
	shows(c.t, c.gracchus("config", "describe", "topic", "orders"), "retention.ms", want)
}

// enlargeVolumes runs while the volume claim of a removed broker exists.
func (c companyCluster) enlargeVolumes() {
	for _, set := range []string{"kafka", "kafka-zookeeper"} {
		for i := range 3 {
			c.kubectl("patch", "pvc", fmt.Sprint("data-", set, "-", i), "-p", `{"spec": {"resources": {"requests": {"storage": "12Gi"}}}}`)
		}
		c.kubectl("delete", "statefulset", set, "--cascade=orphan")
	}
	c.values = append(c.values, "storage.size=12Gi", "zookeeper.storage.size=12Gi")
	refusal(c.t, "data-kafka-2 belongs to a further broker of this release")(c.tryUpgrade("--set", "brokers=2"))
	refusal(c.t, "firstBrokerId must stay 0")(c.tryUpgrade("--set", "firstBrokerId=5"))
	c.upgrade()
	shows(c.t, c.kubectl("get", "statefulset", "kafka", "kafka-zookeeper", "-o", "jsonpath={..volumeClaimTemplates..storage}"), "12Gi 12Gi")
}

// refuseSecret runs doctor in a pod, so the commands there must keep the old certificate too.
func (c companyCluster) refuseSecret() {
	expect := func(ca *harness.CA, subject, want string, times int) {
		c.setCertificate(ca, subject)
		c.kubectl("annotate", "pods", "--all", "--overwrite", "change="+want) // makes the kubelet update the files now
		poller.UntilNil(c.t, "doctor reports it", func() error {
			out, err := c.shell("kafka-0", "", "gracchus doctor")
			if !strings.Contains(out, "Clients reach 3 brokers") || strings.Count(out, want) != times {
				return fmt.Errorf("want %q %d times, but doctor says: %s%v", want, times, out, err)
			}
			return nil
		})
	}
	expect(c.ca, "other", `Secret of tls.secret: the new certificate is for "CN=other`, 3)
	refusal(c.t, "gives no rights to the subject")(c.tryUpgrade())
	expect(harness.NewCA(c.t, "unknown"), "kafka", "Secret of tls.secret: listener BROKER keeps its old certificates", 3)
	expect(c.ca, "kafka", "FAILURE", 0)
}
