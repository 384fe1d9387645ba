package restore

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestRandomRestores changes topics at random, takes backups in between, and restores one of them in each round.
// Then an operator does what gracchus restore --pending says. No acknowledged record may be lost.
func TestRandomRestores(t *testing.T) {
	t.Parallel()
	rounds, seed := harness.FromEnvironment(t, "RESTORE_ROUNDS", 2), harness.FromEnvironment(t, "RESTORE_SEED", 1)
	t.Logf("RESTORE_SEED=%d", seed)
	w := &workload{cluster: newCluster(t, 3), random: rand.New(rand.NewPCG(uint64(seed), 0))}
	for range 6 {
		w.change()
	}
	for round := range rounds {
		const changes, keptBackups = 12, 3
		for i := range changes {
			if i == 0 && round == 0 || w.random.IntN(changes) == 0 {
				t.Log("backup")
				w.files = append(w.files[max(len(w.files)-keptBackups+1, 0):], w.backup())
			}
			w.change()
		}
		w.disaster()
		w.mend()
		w.checkRecords(true)
		t.Logf("round %d: all %d records are there", round+1, len(w.ledger))
	}
}

// workload makes the random choices.
type workload struct {
	*cluster
	random *rand.Rand
	files  []string // backups
}

var topicNames = []string{"a", "b", "c", "d"}

// brokers returns n different brokers.
func (w *workload) brokers(n int) []int32 {
	ids := slices.Clone(w.ids)
	w.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids[:n]
}

func (w *workload) replicas() []int32 { return w.brokers(1 + w.random.IntN(2)) }

// change creates, fills, moves, expands or deletes one topic.
func (w *workload) change() {
	name := topicNames[w.random.IntN(len(topicNames))]
	partitions := len(w.topics()[name].Partitions)
	switch action := w.random.IntN(10); {
	case partitions == 0:
		first := w.replicas()
		w.t.Logf("create %s on %v", name, first)
		w.create(name, oneHour, first, w.brokers(len(first)))
	case action < 2:
		w.t.Logf("delete %s", name)
		w.delete(name)
	case action < 6:
		partition, to := int32(w.random.IntN(partitions)), w.replicas()
		w.t.Logf("move %s-%d to %v, and produce", name, partition, to)
		w.move(name, partition, to...)
		w.fill(name)
	case action < 7 && partitions < 5:
		w.t.Logf("expand %s, and produce", name)
		w.expand(name, partitions+1)
		w.fill(name)
	default:
		w.t.Logf("produce to %s", name)
		w.fill(name)
	}
}

// fill raises the retention of a topic, and writes records.
func (w *workload) fill(topic string) {
	w.configure(topic, forever)
	w.produce(topic)
}

// disaster restores a backup. The operator may or may not run --from-logs before brokers start, and producers may
// return before the last broker does.
func (w *workload) disaster() {
	file, order := w.random.IntN(len(w.files)), w.brokers(len(w.ids))
	rebuilt, early := w.brokers(w.random.IntN(len(w.ids)+1)), 1+w.random.IntN(len(w.ids))
	w.t.Logf("restore backup %d of %d, run --from-logs on %v, start %v, produce, start %v", file+1, len(w.files), rebuilt, order[:early], order[early:])
	w.restore(order[0], w.files[file])
	for _, id := range rebuilt {
		w.run(id, "restore", "--from-logs", "--yes")
	}
	w.start(order[:early]...)
	returning := kadm.TopicsSet{}
	for _, name := range topicNames {
		returning.Add(name, 0)
	}
	_ = w.tryProduce(refusalTime, returning) // only acknowledged records count
	w.start(order[early:]...)
}

// mend follows the advice until all partitions work and no topic is pending.
func (w *workload) mend() {
	const most = 6 // each rebuild mends all that is known, and can reveal diverged logs
	for rebuilds := 0; ; {
		var pending map[string][]string
		w.await("there is advice, or all partitions work", func(admin *kadm.Client) error {
			err := w.unsettled(admin)
			if pending = w.pending(); len(pending) > 0 {
				return nil
			}
			return errors.Join(err, w.unsettled(admin))
		})
		w.t.Logf("pending: %v", pending)
		switch topics := slices.Concat(pending["restore-missing-logs"], pending["restore-settings"]); {
		case len(pending["restore-stray-logs"]) > 0:
			if rebuilds++; rebuilds > most {
				w.t.Fatalf("--from-logs does not mend this:\n%s", w.run(w.any(), "restore", "--pending"))
			}
			w.rebuild(w.brokers(len(w.ids))...)
		case len(topics) > 0:
			for _, topic := range topics {
				w.configure(topic, forever)
			}
			w.run(w.any(), "restore", "--confirm", strings.Join(topics, ","))
		default:
			return
		}
	}
}
