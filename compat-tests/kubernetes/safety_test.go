package kubernetes

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// guardedCluster is three brokers with passwords.
type guardedCluster struct {
	*release
	users map[string]string
}

// TestKubernetesSafety checks that an upgrade stops no broker that it cannot ask, and that removed users stay out.
func TestKubernetesSafety(t *testing.T) {
	c := guardedCluster{
		release: runningRelease(t, "safety", "brokers=3", "zookeeper.servers=1", "auth.secret=users"),
		users:   map[string]string{"broker": "b", "admin": "a"},
	}
	c.setSecret("users", c.users)
	c.upgrade()
	load := startTraffic(c.release, c.access(0, "broker", "b"))
	load.step("a network policy rejects the Job", c.upgradeBehindPolicy)
	load.step("a user leaves during maintenance", c.removeUserDuringMaintenance)
	load.step("a new password of the brokers", c.keepOwnPassword)
	load.verify()
}

func (c guardedCluster) access(ordinal int, user, password string) []kgo.Opt {
	address := c.pod(ordinal) + ".kafka-brokers.safety.svc.cluster.local:9092"
	return []kgo.Opt{kgo.SeedBrokers(address), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())}
}

// policy adds (-A) or deletes (-D) a rule in a pod's own network, with which only the node reaches port 9644.
// Unlike a NetworkPolicy, the rule ends with the pod.
func (c guardedCluster) policy(change, pod string) {
	tasks := harness.Run(c.t, time.Minute, exec.Command("ctr", "tasks", "list"))
	pid := regexp.MustCompile(c.container(pod) + `\s+(\d+)`).FindStringSubmatch(tasks)
	if pid == nil {
		c.t.Fatalf("%s has no process:\n%s", pod, tasks)
	}
	harness.Run(c.t, time.Minute, exec.Command("nsenter", "--target", pid[1], "--net",
		"iptables", change, "INPUT", "-p", "tcp", "--dport", "9644", "!", "-s", nodeIP, "-j", "REJECT"))
}

func (c guardedCluster) upgradeBehindPolicy() {
	pods := []string{"kafka-0", "kafka-1", "kafka-2"}
	for _, pod := range pods {
		c.policy("-A", pod)
	}
	before := c.identities(pods...)
	refusal(c.t, "kafka-roll")(c.tryUpgrade("--timeout", "30s", "--set", `properties.log\.retention\.hours=long`))
	c.awaitLog("job/kafka-roll", "connection refused. A network policy must allow")
	if c.identities(pods...) != before {
		c.t.Fatal("the upgrade has stopped a broker that it could not ask")
	}

	// The Job goes on with the one broker that it can ask. That one crashes with the wrong setting, and a rollback repairs it.
	before = c.identities(pods[:2]...)
	c.policy("-D", "kafka-2")
	c.awaitLog("job/kafka-roll", "kafka-2 is not ready: CrashLoopBackOff")
	c.must(c.try("helm", "", "rollback", c.name, "--timeout", patience.String()))
	c.awaitLog("job/kafka-roll", "Replacing kafka-2, which runs no broker.")
	if c.identities(pods[:2]...) != before {
		c.t.Error("the repair has stopped a second broker")
	}
}

func (c guardedCluster) removeUserDuringMaintenance() {
	const settings = " /run/gracchus/server.properties"
	c.must(c.shell("kafka-0", "o", "gracchus user add own"+settings))
	c.must(c.shell("kafka-0", "changed", "gracchus user add admin"+settings))
	c.upgrade("maintenance=true")
	delete(c.users, "admin")
	c.setSecret("users", c.users)
	poller.UntilNil(c.t, "the pod lacks the file of the admin", func() error { // a kubelet may give an old copy also to a new pod
		_, err := c.shell("kafka-0", "", "test ! -e /etc/gracchus/users/admin")
		return err
	})
	c.upgrade("maintenance=false")

	for ordinal := range 3 {
		login := func(user, password string) error {
			client := newClient(c.t, c.access(ordinal, user, password))
			defer client.Close()
			return client.Ping(c.t.Context())
		}
		if err := login("admin", "changed"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			c.t.Errorf("at broker %d, the removed user gets %v", ordinal, err)
		}
		if err := login("own", "o"); err != nil {
			c.t.Errorf("at broker %d, the user of gracchus user gets %v", ordinal, err)
		}
	}
	if list := c.must(c.shell("kafka-0", "", "gracchus user list"+settings)); strings.Contains(list, "admin") {
		c.t.Errorf("the removed user has a password:\n%s", list)
	}
}

// keepOwnPassword checks that a pod with a new password of the brokers does not lock out the others.
func (c guardedCluster) keepOwnPassword() {
	c.users["broker"] = "new"
	c.setSecret("users", c.users)
	c.kubectl("delete", "pod", "kafka-2")
	c.awaitLog("kafka-2", "differs from that of the running brokers")
	c.users["broker"] = "b"
	c.setSecret("users", c.users)
	c.kubectl("delete", "pod", "kafka-2")
	c.awaitReady("broker", 3)
}
