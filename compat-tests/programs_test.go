package compat

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// These tests run clients in other languages. Each is a program in clients/ that tests all
// functions of its client. It reads records that franz-go wrote, and writes topics that
// franz-go reads.

func TestConfluentPython(t *testing.T) {
	python := harness.Fetch(t, "python")
	onTargets(t, func(t *testing.T, b *harness.Broker) {
		runProgram(t, b, exec.Command(python, "-W", "ignore", "clients/confluent_client.py"), harness.MakeRecord)
	})
}

func TestKafkaPython(t *testing.T) {
	python := harness.Fetch(t, "python")
	onTargets(t, func(t *testing.T, b *harness.Broker) {
		runProgram(t, b, exec.Command(python, "-W", "ignore", "clients/kafka_python_client.py"), asKafkaPython)
	})
}

func TestJava3(t *testing.T) { testJava(t, "kafka") }
func TestJava4(t *testing.T) { testJava(t, "clients-4") }

func testJava(t *testing.T, jars string) {
	harness.Fetch(t, jars)
	onTargets(t, func(t *testing.T, b *harness.Broker) {
		runProgram(t, b, javaProgram(t, jars, "JavaClient")(), harness.MakeRecord)
	})
}

// javaProgram returns a function that creates commands for a program in clients/, with jars of scripts/fetch.
func javaProgram(t *testing.T, jars, class string) func(args ...string) *exec.Cmd {
	t.Helper()
	java := harness.CompileJava(t, jars, "clients/*.java")
	return func(args ...string) *exec.Cmd { return java.Command(append([]string{class}, args...)...) }
}

func runProgram(t *testing.T, b *harness.Broker, cmd *exec.Cmd, written func(i int) harness.Record) {
	t.Helper()
	const prefix = "clients"
	createTopic(t, b, prefix+"-go", partitions, nil)
	// Use another codec for each tenth of the records.
	for i := range 10 {
		client := franz(t, b, kgo.ProducerBatchCompression(franzCodecs[codecs[i%len(codecs)]]))
		produce(t, client, prefix+"-go", partitions, i*count/10, (i+1)*count/10)
		client.Close()
	}
	produceTransactions(t, b, prefix+"-go-transactions")
	leaveOpen(t, b, prefix+"-go-transactions", partitions-1)
	cmd.Args = append(cmd.Args, b.Addr, prefix)
	said := harness.Run(t, 3*time.Minute, cmd)
	if !strings.Contains(said, "ok delete a topic") {
		t.Fatalf("the program ended early:\n%s", said)
	}
	t.Log(said)
	if strings.Contains(said, "ok commit and abort transactions") {
		checkCommitted(t, b, prefix+"-transactions")
	}
	for _, codec := range codecs {
		for _, kind := range []string{"plain", "idempotent"} {
			topic := prefix + "-" + codec + "-" + kind
			if topic == prefix+"-none-plain" {
				continue // the program has deleted records of this topic
			}
			checkTopicIs(t, b, topic, partitions, count, written)
		}
	}
}

// asKafkaPython returns record i as kafka-python can write it. It has no null in headers, and
// always a key or a value.
func asKafkaPython(i int) harness.Record {
	r := harness.MakeRecord(i)
	if r.Key == nil && r.Value == nil {
		r.Key = []byte{}
	}
	r.Headers = slices.DeleteFunc(r.Headers, func(h harness.Header) bool { return h.Value == nil })
	return r
}
