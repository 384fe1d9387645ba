package cluster

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/streamsapp"
)

// TestStreamsAfterPowerFailure lets a power failure take the last transactions of a Kafka Streams application with exactly_once_v2,
// together with their input. The application must restore its store, and count each new record once. If it has kept its local
// state, it knows offsets that the changelog has lost. The test needs the right to mount file systems.
func TestStreamsAfterPowerFailure(t *testing.T) {
	t.Parallel()
	site := startPoweredSite(t, 1, append(streamsapp.BrokerProperties(streamsSession), "gracchus.durable=false")...)
	w := &poweredStreams{t: t, site: site, app: streamsapp.App{ID: "counter", Brokers: site.cluster.Addrs(), Protocol: "streams"}}
	admin := client(t, site.cluster.Addrs())
	create(t, admin, w.app.Input(), streamsapp.Partitions, 1, nil)
	create(t, admin, w.app.Output(), streamsapp.Partitions, 1, nil)
	w.instance = streamsapp.Launch(t, harness.KRaftRelease, 1)[0]
	w.instance.Start(w.app)

	// Linux can write the changelog to the disk at any time, for example if other programs fill the page cache. A power failure then
	// takes nothing. It is checked like the others, but does not count.
	const mostFailures = 5
	for _, wipes := range []bool{false, true} {
		for failures := 1; !w.checkPowerFailure(wipes); failures++ {
			if failures == mostFailures {
				t.Fatal("the changelog has lost nothing, so the test shows nothing")
			}
		}
	}
}

type poweredStreams struct {
	t        *testing.T
	site     *poweredSite
	app      streamsapp.App
	instance *streamsapp.Instance
}

// checkPowerFailure cuts the power, and checks the counts afterwards. It reports whether the changelog has lost records.
func (w *poweredStreams) checkPowerFailure(wipes bool) (hasLost bool) {
	synced := w.countOnce()
	w.site.sync()
	w.countOnce()
	latest := w.countOnce()
	w.instance.Close()
	written := w.changelogBytes()
	w.site.cutPower()
	hasLost = w.changelogBytes() < written
	startAll(w.site.cluster)
	if wipes {
		w.instance.WipeState()
	}
	w.instance.Start(w.app)
	for word, count := range w.countOnce() {
		if count <= synced[word] || count > latest[word]+1 {
			w.t.Errorf("state wiped: %v: %s goes on with %d; its count was %d at the last sync, and %d at the failure",
				wipes, word, count, synced[word], latest[word])
		}
	}
	return hasLost
}

func (w *poweredStreams) changelogBytes() (n int64) {
	for _, segment := range glob(w.t, w.site.cluster.Member(1).Options.Dirs[0], w.app.Changelog()+"-*", "*.log") {
		info, err := os.Stat(segment)
		require(w.t, "get the size of a segment", err)
		n += info.Size()
	}
	return n
}

// countOnce writes each word once, and waits until it is counted. It returns the counts, which the store must have too.
func (w *poweredStreams) countOnce() map[string]int {
	t := w.t
	t.Helper()
	streamsapp.AwaitSettled(t, w.instance)
	w.app.Produce(t)
	due := map[string]string{} // the id of the last record of each word
	for _, r := range readTopic(t, w.site.cluster, w.app.Input(), kgo.ReadCommitted()) {
		due[string(r.Value)] = string(r.Key)
	}

	consumer := client(t, w.app.Brokers, kgo.ConsumeTopics(w.app.Output()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer consumer.Close()
	counts := map[string]int{}
	counted := map[string]bool{}
	for ctx := within(t, time.Minute); len(due) > 0; {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%v are not counted; the instance says %+v", due, w.instance.Status())
		}
		for r := range fetches.RecordsAll() {
			var count int
			var id string
			_, err := fmt.Sscan(string(r.Value), &count, &id)
			require(t, "parse a count", err)
			if counted[id] || count <= counts[string(r.Key)] {
				t.Fatalf("%s is counted twice, or the count of %s goes from %d to %d", id, r.Key, counts[string(r.Key)], count)
			}
			counted[id] = true
			counts[string(r.Key)] = count
			if due[string(r.Key)] == id {
				delete(due, string(r.Key))
			}
		}
	}
	streamsapp.ExpectCounts(t, counts, w.instance)
	return counts
}
