package harness

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// These releases of Kafka run without ZooKeeper. See Options.Release.
const (
	KRaftRelease  = "4.3" // Gracchus is compared with it
	NewestRelease = "4.4"
)

// IsKRaft reports whether a release of Kafka runs without ZooKeeper.
func IsKRaft(release string) bool { return release == KRaftRelease || release == NewestRelease }

// ToolJars names the jars of Kafka's tools in the release of "clients-4", for CompileJava. COMPAT_JAVA=4.3 chooses the older one.
func ToolJars() string { return "kafka-" + cmp.Or(os.Getenv("COMPAT_JAVA"), NewestRelease) }

// quorum has the addresses of the KRaft controllers, in the order of their ids. Each one is also a broker.
type quorum []string

func newQuorum(t TB, nodes int) (q quorum) {
	for range nodes {
		q = append(q, fmt.Sprint("127.0.0.1:", FreePort(t)))
	}
	return q
}

func (q quorum) properties(id int) []string {
	var voters []string
	for i, addr := range q {
		voters = append(voters, fmt.Sprint(i+1, "@", addr))
	}
	return []string{
		"process.roles=broker,controller", fmt.Sprint("node.id=", id), "controller.quorum.voters=" + strings.Join(voters, ","),
		"controller.listener.names=CONTROLLER", "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
	}
}

// Kafka4 returns a command of scripts/kafka for Kafka 4.3.1, such as one of its tools.
func Kafka4(t TB, args ...string) *exec.Cmd {
	t.Helper()
	return KafkaOf(t, KRaftRelease, args...)
}

// KafkaOf returns a command of scripts/kafka for a release, such as NewestRelease.
func KafkaOf(t TB, release string, args ...string) *exec.Cmd {
	t.Helper()
	Fetch(t, "kafka-"+release)
	cmd := exec.Command(filepath.Join(Repository(), "scripts", "kafka"), args...)
	cmd.Env = append(os.Environ(), "KAFKA_RELEASE="+release)
	return cmd
}

// StartKafka4 starts a single KRaft node and waits until it is ready. Consumer groups, share groups and version 2
// of transactions are on. It uses Dirs, Properties, JavaOpts, Measured and Release, whose default is KRaftRelease.
// Properties that set listeners must keep a listener named CONTROLLER and set controller.quorum.voters.
func StartKafka4(t TB, o Options) *Broker {
	t.Helper()
	o = o.withDir(t)
	if o.Release == "" {
		o.Release = KRaftRelease
	}
	addr, controllers := fmt.Sprint("127.0.0.1:", FreePort(t)), newQuorum(t, 1)
	node := o
	node.Properties = slices.Concat(controllers.properties(1), []string{"listeners=PLAINTEXT://" + addr + ",CONTROLLER://" + controllers[0]}, o.Properties)
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(strings.Join(node.properties(), "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := KafkaOf(t, o.Release, o.kafkaCommand(), file)
	cmd.Env = append(cmd.Env, "KAFKA_OPTS="+o.JavaOpts)
	b := &Broker{Process: start(t, "Kafka 4", cmd), Addr: addr, Options: o}
	b.WaitFor(`Kafka Server started`, o.startLimit())
	return b
}
