// Package harness starts Gracchus and Kafka brokers as separate processes and examines them
// only from outside.
package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Options describe how to start a broker. The zero value starts one with an embedded ZooKeeper
// and a new data directory.
type Options struct {
	ZooKeeper  string   // connect string; "" means the embedded ZooKeeper
	Dirs       []string // data directories; none means a new directory
	Properties []string // additional name=value pairs
	JavaOpts   string   // KAFKA_OPTS: options of Kafka's JVM, of which Gracchus reads those about security
	Env        []string // more variables for Gracchus, as NAME=VALUE
	OpenFiles  int      // limit of open files for Gracchus (ulimit -n); 0 means the test's own limit
	Cgroup     string   // the directory of a cgroup in which Gracchus starts, see MemoryCgroup; "" means that of the test
	Binary     string   // the binary of another build of Gracchus; "" means Binary(t)
	Release    string   // of Kafka: "" means 3.9.2, see scripts/kafka for others
	Measured   bool     // start Kafka's JVM with the settings of Kafka's own start script, not with those for a fast start
}

type Broker struct {
	*Process
	Addr    string // host:port of its PLAINTEXT listener; "" if Gracchus has none
	Options Options
}

// A Target is a kind of broker that client tests run against.
type Target struct {
	Name  string
	Start func(t TB, o Options) *Broker
}

// Targets are the brokers that COMPAT_TARGETS names, separated by commas:
//   - gracchus: with its embedded ZooKeeper
//   - gracchus-zookeeper: with an Apache ZooKeeper, or with the one that ZOOKEEPER_CONNECT names
//   - kafka: to check the tests themselves
//
// The default is the first two.
func Targets(t TB) []Target {
	t.Helper()
	all := []Target{
		{"gracchus", StartGracchus},
		{"gracchus-zookeeper", func(t TB, o Options) *Broker { return StartGracchus(t, o.on(ZooKeeper(t))) }},
		{"kafka", func(t TB, o Options) *Broker { return StartKafka(t, o.on(ZooKeeper(t))) }},
	}
	names := os.Getenv("COMPAT_TARGETS")
	if names == "" {
		return all[:2]
	}
	var chosen []Target
	for _, name := range strings.Split(names, ",") {
		i := slices.IndexFunc(all, func(t Target) bool { return t.Name == name })
		if i < 0 {
			t.Fatalf("COMPAT_TARGETS: there is no %q", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen
}

func (o Options) on(zookeeper string) Options {
	if o.ZooKeeper == "" {
		o.ZooKeeper = zookeeper
	}
	return o
}

// properties are set for Gracchus and Kafka.
func (o Options) properties() []string {
	return append([]string{
		"broker.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + strings.Join(o.Dirs, ","),
		"offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"group.initial.rebalance.delay.ms=0",
	}, o.Properties...)
}

// startLimit is the time limit for a start. Brokers normally start much faster. A measured
// broker may have to recover 10,000 partitions after a kill, which takes Kafka more than a
// minute.
func (o Options) startLimit() time.Duration {
	if o.Measured {
		return 5 * time.Minute
	}
	return 3 * time.Minute
}

// StartGracchus starts Gracchus and waits until it is ready.
func StartGracchus(t TB, o Options) *Broker {
	t.Helper()
	b := LaunchGracchus(t, o)
	b.untilReady()
	return b
}

// StartTogether starts several Gracchus brokers at the same time, and waits until all are ready.
func StartTogether(t TB, options []Options) []*Broker {
	t.Helper()
	var all []*Broker
	for _, o := range options {
		all = append(all, LaunchGracchus(t, o))
	}
	for _, b := range all {
		b.untilReady()
	}
	return all
}

// LaunchGracchus starts Gracchus without waiting until it is ready.
func LaunchGracchus(t TB, o Options) *Broker {
	t.Helper()
	o = o.withDir(t)
	args := []string{"start"}
	if level := os.Getenv("COMPAT_LOGS"); level != "" { // for example debug
		args = append(args, "--log-level", level)
	}
	zookeeper := o.ZooKeeper
	if zookeeper == "" {
		zookeeper = "embedded"
	}
	for _, p := range append(o.properties(), "zookeeper.connect="+zookeeper) {
		args = append(args, "--override", p)
	}
	binary := o.Binary
	if binary == "" {
		binary = Binary(t)
	}
	cmd := exec.Command(binary, args...)
	if o.OpenFiles > 0 {
		limit := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, o.OpenFiles)
		cmd = exec.Command("bash", append([]string{"-c", limit, binary}, args...)...)
	}
	if o.Cgroup != "" { // the broker reads its limits at the start, so it cannot be moved later
		const enter = `echo $$ >"$0/cgroup.procs" && exec "$@"`
		cmd = exec.Command("bash", append([]string{"-c", enter, o.Cgroup}, cmd.Args...)...)
	}
	cmd.Env = append(os.Environ(), "KAFKA_OPTS="+o.JavaOpts, noInstanceMetadata)
	cmd.Env = append(cmd.Env, o.Env...)
	return &Broker{Process: start(t, "gracchus", cmd), Options: o}
}

func (b *Broker) untilReady() {
	b.t.Helper()
	b.Addr = b.WaitFor(`msg=ready(?:.*PLAINTEXT://([^\s",]+)|.*listeners=)`, b.Options.startLimit())[1]
}

// StartKafka starts Kafka 3.9.2 and waits until it is ready.
func StartKafka(t TB, o Options) *Broker {
	t.Helper()
	b := launchKafka(t, o)
	b.untilKafkaIsReady()
	return b
}

func launchKafka(t TB, o Options) *Broker {
	t.Helper()
	o = o.withDir(t)
	file := filepath.Join(t.TempDir(), "server.properties")
	content := strings.Join(append(o.properties(), "zookeeper.connect="+o.ZooKeeper), "\n") + "\n"
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	if o.canReuseJVM() {
		return &Broker{Process: startInIdleJVM(t, file), Options: o}
	}
	cmd := Kafka(t, o.kafkaCommand(), file)
	cmd.Env = append(os.Environ(), "KAFKA_OPTS="+o.JavaOpts, noInstanceMetadata)
	if o.Release != "" {
		Fetch(t, "kafka-"+o.Release)
		cmd.Env = append(cmd.Env, "KAFKA_RELEASE="+o.Release)
	}
	return &Broker{Process: start(t, "Kafka", cmd), Options: o}
}

// kafkaCommand is the command of scripts/kafka that starts the broker.
func (o Options) kafkaCommand() string {
	if o.Measured {
		return "measured-broker"
	}
	return "broker"
}

func (b *Broker) untilKafkaIsReady() {
	b.t.Helper()
	b.Addr = b.WaitFor(`Awaiting socket connections on ([^ ]+:\d+)\.`, b.Options.startLimit())[1]
	b.WaitFor(`\[KafkaServer id=\d+\] started|Kafka Server started`, b.Options.startLimit())
}

func (o Options) withDir(t TB) Options {
	if len(o.Dirs) == 0 {
		o.Dirs = []string{filepath.Join(t.TempDir(), "data")}
	}
	return o
}

// StopCleanly stops a broker with SIGTERM. It fails the test if the exit code reports an error.
// (A Kafka with its own JVM ends with 143 after SIGTERM.)
func (b *Broker) StopCleanly(t TB) {
	t.Helper()
	b.terminate(t, 60*time.Second)
}

func (b *Broker) terminate(t TB, limit time.Duration) {
	t.Helper()
	if err := b.Signal(syscall.SIGTERM, limit); err != nil && !strings.Contains(err.Error(), "exit status 143") {
		t.Errorf("%s did not end well: %v\n%s", b.name, err, b.Tail(40))
	}
}
