package harness

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestKafkaBrokersShareAJVM(t *testing.T) {
	t.Cleanup(StopShared)
	createOnly := func(t *testing.T, b *Broker, topic string) {
		t.Helper()
		admin, err := kadm.NewOptClient(kgo.SeedBrokers(b.Addr))
		if err != nil {
			t.Fatal(err)
		}
		defer admin.Close()
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
		if topics, err := admin.ListTopics(t.Context()); err != nil || !slices.Equal(topics.Names(), []string{topic}) {
			t.Fatalf("the broker has the topics %v, error %v; want only %s", topics.Names(), err, topic)
		}
	}
	first := StartKafka(t, Options{ZooKeeper: ZooKeeper(t)})
	createOnly(t, first, "first")
	first.StopCleanly(t)
	if !refuses(first.Addr) || !strings.Contains(first.Output(), "Starting controlled shutdown") {
		t.Fatalf("SIGTERM has not stopped the broker with a controlled shutdown:\n%s", first.Output())
	}

	var second *Broker
	t.Run("the next broker gets no signal of the first", func(t *testing.T) {
		second = StartKafka(t, Options{ZooKeeper: ZooKeeper(t)})
		if second.Pid() != first.Pid() {
			t.Fatalf("the second broker has a new JVM. The first said:\n%s", first.Tail(5))
		}
		first.Kill()
		createOnly(t, second, "second")
	})
	if second == nil || !refuses(second.Addr) {
		t.Fatal("the second broker has not ended with its test")
	}
	if said := second.Output(); !strings.Contains(said, "] shutting down") || strings.Contains(said, "controlled shutdown") {
		t.Errorf("the end of the test must stop the broker, without a controlled shutdown:\n%s", said)
	}

	dead := startJVM(t) // the next broker must skip it
	dead.kill()
	idleJVMs.Put(dead)

	third := StartKafka(t, Options{ZooKeeper: ZooKeeper(t)})
	third.Kill()
	if !third.WasKilled() || first.WasKilled() || len(idleJVMs.idle) > 0 {
		t.Errorf("killed are the third broker: %v, and the first: %v; %d JVMs are idle", third.WasKilled(), first.WasKilled(), len(idleJVMs.idle))
	}
}
