package compat

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// tools is a JVM that runs Kafka's tools and the program Logins, one after the other.
type tools struct {
	t       *testing.T
	process *answering
}

// idleTools are JVMs that earlier tests have started and no test uses now. The start of a JVM takes
// longer than most tools.
var idleTools harness.Pool[answering]

// startTools returns a JVM for this test. It does not log, because some tools leave clients behind that
// would log while another test uses the JVM.
func startTools(t *testing.T) *tools {
	t.Helper()
	p := idleTools.Take()
	if p == nil {
		cmd := toolsCommand(t)
		cmd.Env = append(cmd.Env, "KAFKA_LOG_LEVEL=OFF")
		p = beginAnswering(t, cmd)
	}
	t.Cleanup(func() {
		if p.unusable {
			p.end()
			return
		}
		idleTools.Put(p)
	})
	return &tools{t, p}
}

func endIdleTools() {
	for p := range idleTools.Drain {
		p.end()
	}
}

func toolsCommand(t *testing.T) *exec.Cmd {
	t.Helper()
	return javaProgram(t, "kafka", "KafkaTools")()
}

// run runs a tool and returns its output. The exit code comes last.
func (k *tools) run(class string, args ...string) string {
	k.t.Helper()
	const end = "END "
	said, code := k.process.askUntil(k.t, strings.Join(append([]string{class}, args...), "\t"), end)
	return said + end + code
}

// logIn runs Logins, and returns the result. t is the test or one of its subtests.
func (k *tools) logIn(t *testing.T, command string, properties ...string) string {
	t.Helper()
	said, _ := k.process.askUntil(t, strings.Join(append([]string{"Logins", command}, properties...), "\t"), "END ")
	_, result, found := strings.Cut(said, "RESULT ")
	if !found {
		t.Fatalf("Logins said %s", said)
	}
	return strings.TrimSpace(result)
}

// dumpLogs runs Kafka's DumpLogSegments and fails if the tool fails.
func (k *tools) dumpLogs(t *testing.T, args ...string) string {
	t.Helper()
	said := k.run("kafka.tools.DumpLogSegments", args...)
	if !strings.HasSuffix(said, "\nEND 0\n") {
		t.Fatalf("DumpLogSegments %s ended early:\n%s", strings.Join(args, " "), said)
	}
	return said
}
