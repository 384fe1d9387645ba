package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Kafka4 returns a command of scripts/kafka for Kafka 4.3.1, such as one of its tools.
func Kafka4(t TB, args ...string) *exec.Cmd {
	t.Helper()
	Fetch(t, "kafka-4.3")
	cmd := exec.Command(filepath.Join(Repository(), "scripts", "kafka"), args...)
	cmd.Env = append(os.Environ(), "KAFKA_RELEASE=4.3")
	return cmd
}

// StartKafka4 starts Kafka 4.3.1 as a single KRaft node and waits until it is ready. Consumer groups,
// share groups and version 2 of transactions are on. It uses Dirs, Properties, JavaOpts and Measured.
// Properties that set listeners must keep a listener named CONTROLLER and set controller.quorum.voters.
func StartKafka4(t TB, o Options) *Broker {
	t.Helper()
	o = o.withDir(t)
	addr, controller := fmt.Sprint("127.0.0.1:", FreePort(t)), fmt.Sprint("127.0.0.1:", FreePort(t))
	node := o
	node.Properties = append([]string{
		"process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@" + controller,
		"listeners=PLAINTEXT://" + addr + ",CONTROLLER://" + controller, "controller.listener.names=CONTROLLER",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
	}, o.Properties...)
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte(strings.Join(node.properties(), "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := Kafka4(t, o.kafkaCommand(), file)
	cmd.Env = append(cmd.Env, "KAFKA_OPTS="+o.JavaOpts)
	b := &Broker{Process: start(t, "Kafka 4", cmd), Addr: addr, Options: o}
	b.WaitFor(`Kafka Server started`, o.startLimit())
	return b
}
