package cluster

import (
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// olderKafka is the release with which TestOlderKafka begins.
const olderKafka = "2.8"

// TestOlderKafka follows docs/reference/migration.md with a cluster of an older Kafka: its brokers become Kafka 3.9.2
// as in "Older clusters", and then Gracchus. At the end one of them returns to Kafka. Meanwhile the clients
// of TestReplacement run, and the test checks the same. gracchus check-migration must say after each step
// what is to do.
//
// The second cluster has the protocol of a release before topics had ids. They get them with the protocol
// of 3.9, and keep them.
//
// CLUSTER_SEED repeats a run.
func TestOlderKafka(t *testing.T) {
	seed := harness.FromEnvironment(t, "CLUSTER_SEED", int(rand.Int32()))
	t.Logf("CLUSTER_SEED=%d", seed)
	for _, protocol := range []string{olderKafka, "2.7"} {
		t.Run("protocol "+protocol, func(t *testing.T) {
			pinned := "inter.broker.protocol.version=" + protocol
			var before []string
			if protocol != olderKafka {
				before = []string{pinned}
			}
			w := newReplacements(t, seed, harness.ClusterOptions{Kafka: []int{1, 2, 3}, Release: olderKafka, Session: 40 * time.Second}, before...)
			w.groups = w.groups[:1] // sarama does not ask which requests a broker knows
			w.upgrade(pinned, protocol == olderKafka)
		})
	}
}

// upgrade does the steps of the page.
func (w *replacements) upgrade(pinned string, haveIDs bool) {
	t := w.t
	t.Helper()
	finish := w.begin()
	w.ids = w.topicIDs(w.client)
	if w.areNamed() != haveIDs {
		t.Fatalf("the topics have the ids %v, want some: %v", w.ids, haveIDs)
	}
	w.mustSay("Gracchus works beside Kafka 3.9 only")

	for _, m := range w.cluster.Members {
		m.Set(pinned)
	}
	for _, m := range w.controllerLast() {
		w.restart(m, false, m.Upgrade)
		w.checkIDs()
	}
	w.mustSay(pinned + ", and Gracchus speaks that of Kafka 3.9")

	for _, m := range w.controllerLast() {
		w.restart(m, false, func() { m.Set("inter.broker.protocol.version=3.9") })
	}
	if !haveIDs {
		w.ids = w.topicIDs(w.client)
	}
	if w.checkIDs(); !w.areNamed() {
		t.Errorf("with the protocol of Kafka 3.9, the topics have the ids %v", w.ids)
	}
	w.mustSay("Gracchus can replace the brokers of this cluster.")

	all := w.controllerLast()
	for _, m := range all {
		w.restart(m, false, m.Replace)
		w.checkIDs()
	}
	w.mustSay("Gracchus can replace the brokers of this cluster.")
	w.restart(all[0], false, all[0].Replace) // back to Kafka 3.9.2
	w.checkIDs()
	w.settleAccounts()
	finish()
}

// controllerLast returns the brokers in the order of the page.
func (w *replacements) controllerLast() []*harness.Member {
	last := w.controller()
	others := slices.DeleteFunc(slices.Clone(w.cluster.Members), func(m *harness.Member) bool { return m == last })
	return append(others, last)
}

// areNamed reports whether all topics have ids.
func (w *replacements) areNamed() bool {
	return !slices.Contains(slices.Collect(maps.Values(w.ids)), kadm.TopicID{}.String())
}

// mustSay runs gracchus check-migration and looks for a text in its output.
func (w *replacements) mustSay(text string) {
	w.t.Helper()
	said, err := exec.Command(harness.Binary(w.t), "check-migration", "--zookeeper", w.cluster.Member(1).Options.ZooKeeper).CombinedOutput()
	ready := strings.HasPrefix(text, "Gracchus can replace")
	if (err == nil) != ready || !strings.Contains(string(said), text) {
		w.t.Errorf("check-migration, which was to say %q: %v\n%s", text, err, said)
	}
}
