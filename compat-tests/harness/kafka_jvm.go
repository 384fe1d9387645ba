package harness

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// kafkaJVM runs Kafka brokers one after the other, see KafkaBrokers.java. In a new JVM, the loading and compiling
// of classes take more processor time than most tests. Signals reach the whole JVM, so kill -9 and pauses are real.
type kafkaJVM struct {
	*child
	input io.WriteCloser // the JVM exits at its end
}

// brokerStopped is the last line of a broker whose JVM can run another one.
const brokerStopped = "the broker has stopped, and its JVM is idle"

// reuseLimit is how long a broker may take to stop at the end of its test. Then the test kills its JVM.
const reuseLimit = 5 * time.Second

var idleJVMs Pool[kafkaJVM]

// canReuseJVM reports whether a Kafka broker needs only the usual JVM. scripts/kafka also obeys KAFKA_RELEASE.
func (o Options) canReuseJVM() bool {
	return o.JavaOpts == "" && o.Release == "" && !o.Measured && os.Getenv("KAFKA_RELEASE") == ""
}

// startInIdleJVM starts a Kafka broker with a file of properties. The Process ends with the broker.
func startInIdleJVM(t TB, file string) *Process {
	t.Helper()
	jvm := runInJVM(t, file)
	p := newProcess(t, "Kafka", jvm.cmd)
	go jvm.follow(p)
	t.Cleanup(func() { // this runs before the Process is killed
		if t.Failed() || p.send(p.Pid(), syscall.SIGUSR1) != nil {
			return
		}
		select {
		case <-p.ended:
		case <-time.After(reuseLimit):
		}
	})
	return p
}

// follow passes the output to a broker's Process until the broker or the JVM ends.
func (jvm *kafkaJVM) follow(p *Process) {
	defer close(p.ended)
	for line := range jvm.lines {
		p.add(line)
		if line != brokerStopped {
			continue
		}
		if p.detach() {
			idleJVMs.Put(jvm)
			return
		}
		jvm.input.Close()
	}
	p.err = jvm.wait()
}

// runInJVM gives a file of properties to an idle JVM, or to a new one.
func runInJVM(t TB, file string) *kafkaJVM {
	t.Helper()
	for jvm := range idleJVMs.Drain {
		if _, err := fmt.Fprintln(jvm.input, file); err == nil {
			return jvm
		}
		jvm.kill() // it has ended while it was idle
	}
	jvm := startJVM(t)
	if _, err := fmt.Fprintln(jvm.input, file); err != nil {
		jvm.kill()
		t.Fatalf("the JVM for Kafka has ended: %v", err)
	}
	return jvm
}

func startJVM(t TB) *kafkaJVM {
	t.Helper()
	args := []string{"-XX:MaxHeapFreeRatio=100"} // the next broker needs the same heap
	if heap := os.Getenv("KAFKA_HEAP"); heap != "" {
		args = append(args, "-Xmx"+heap)
	}
	java := CompileJava(t, "kafka", filepath.Join(Repository(), "compat-tests", "harness", "KafkaBrokers.java"))
	cmd := java.Command(append(args, "KafkaBrokers", brokerStopped)...)
	cmd.Env = append(cmd.Env, "KAFKA_OPTS=", noInstanceMetadata)
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	return &kafkaJVM{startChild(t, "Kafka", cmd), input}
}

// kill ends a JVM that runs no broker.
func (jvm *kafkaJVM) kill() {
	_ = jvm.cmd.Process.Kill()
	_ = jvm.wait()
}

func stopIdleJVMs() {
	for jvm := range idleJVMs.Drain {
		jvm.kill()
	}
}
