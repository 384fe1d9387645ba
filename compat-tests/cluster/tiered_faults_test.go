package cluster

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/compat-tests/load"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// TestTieredFaults writes to a tiered topic and reads its old records, during faults of brokers, of their power and of
// the store. Brokers roll at different offsets, and change the format of their objects at restarts. In each round:
//
//   - Uploading goes on after each fault.
//   - No consumer gets OFFSET_OUT_OF_RANGE, a gap, or a wrong record.
//   - At the end, every acknowledged record is read once from offset 0, when all brokers have deleted the uploaded segments.
//   - No object is left after the deletion of the topic, although the store is away then and a broker is killed.
//
// Power failures are those of TestRelayFaults. CLUSTER_FAULTS is the number of faults (default 6). CLUSTER_SEED
// repeats their choice.
func TestTieredFaults(t *testing.T) {
	t.Parallel()
	faults := harness.FromEnvironment(t, "CLUSTER_FAULTS", 6)
	w := &tieredWorld{store: harness.StartFakeStore(t)}
	w.faultyCluster = startFaultyCluster(t, harness.ClusterOptions{Properties: slices.Concat(w.store.Properties(), quickTiering, keyPairProperties(t), []string{
		"replica.lag.time.max.ms=3000", "min.insync.replicas=2", "leader.imbalance.check.interval.seconds=5", "leader.imbalance.per.broker.percentage=0",
		"rsm.config.chunk.size=16384", "gracchus.remote.memory.bytes=16777216",
	})})
	setSegmentSizes(t, w.client, 40_000, 50_000, 65_000)
	for done := 0; done < faults && !t.Failed(); done += roundFaults {
		w.round(done, min(done+roundFaults, faults), faults)
	}
	w.logCounts()
}

// storeDelay makes it likely that a fault of a broker interrupts an upload.
const storeDelay = 40 * time.Millisecond

// tieredWorld is the cluster of TestTieredFaults.
type tieredWorld struct {
	*faultyCluster
	store      harness.FakeStore
	brokerDeck []brokerFault
}

// round creates a topic, and causes the faults from number from up to number to.
func (w *tieredWorld) round(from, to, of int) {
	w.topic, w.durable, w.brokerDeck = fmt.Sprint("cold", from), from/roundFaults%2 == 1, nil
	w.watched = []string{w.topic, remoteMetadataTopic}
	create(w.t, w.client, w.topic, faultPartitions, 3, topicSettings(coldSettings(w.flushSetting())...))
	w.awaitInSync()
	w.store.Server.SetDelay(storeDelay)
	busy := startProducers(w.t, w.cluster, w.topic, time.Millisecond, kgo.NoCompression(), kgo.NoCompression(), kgo.SnappyCompression())
	w.awaitUpload()
	reader := startColdReader(w.t, w.cluster, w.topic, w.random.Uint64())
	for n := from; n < to && !w.t.Failed(); n++ {
		if title := fmt.Sprintf("fault %d of %d", n+1, of); n%2 == 0 {
			busy.rate.atFullSpeed(func() { w.failBroker(title) })
		} else {
			w.failStore(title)
		}
		w.awaitInSync()
		busy.awaitProgress()
		w.awaitUpload()
	}
	w.store.Server.SetDelay(0)
	w.check(busy, reader)
	w.deleteTopic()
}

// failBroker causes the next fault of a broker. Each deck begins with an emptied disk.
func (w *tieredWorld) failBroker(title string) {
	if len(w.brokerDeck) == 0 {
		emptied := brokerFault{name: "emptied disk", undo: (*harness.Member).Start, endSession: true, mustLast: true, do: func(m *harness.Member) {
			m.Kill()
			if err := os.RemoveAll(m.Options.Dirs[0]); err != nil {
				w.t.Fatal(err)
			}
		}}
		w.brokerDeck = append([]brokerFault{emptied}, w.faults()...)
	}
	w.any().Set(objectFormat{w.random.IntN(2) == 0, w.random.IntN(2) == 0}.properties()...)
	w.cause(w.brokerDeck[0], w.topic, title)
	w.brokerDeck = w.brokerDeck[1:]
}

// The faults of all requests, and those of downloads.
var (
	requestFaults  = []buckettest.Fault{buckettest.Away, buckettest.Busy, buckettest.Hang, buckettest.Denied, buckettest.LostResponse}
	downloadFaults = []buckettest.Fault{buckettest.Damaged, buckettest.Cut, buckettest.Stall, buckettest.Missing}
)

// failStore lets the store fail until a request has met the fault, and a little longer.
func (w *tieredWorld) failStore(title string) {
	all := slices.Concat(requestFaults, downloadFaults)
	fault := all[w.random.IntN(len(all))]
	w.t.Logf("%s %s: store, %s", time.Now().Format("15:04:05.000"), title, fault)
	var failed atomic.Int64
	w.store.Server.Inject(func(r *http.Request) buckettest.Fault {
		if strings.HasPrefix(buckettest.Key(r), w.topic) && (r.Method == http.MethodGet || slices.Contains(requestFaults, fault)) {
			failed.Add(1)
		}
		return fault
	})
	upTo(tieredPatience).Until(w.t, "a request meets the fault", func() bool { return failed.Load() > 0 })
	time.Sleep(time.Duration(w.random.Int64N(int64(2 * time.Second))))
	w.store.Server.SetFault(buckettest.None)
	w.counts["faults"]++
	w.counts["faults: store, "+string(fault)]++
	w.counts["requests that met a fault of the store"] += int(failed.Load())
}

// onlyRemote returns the number of records that no broker has on its disk.
func (w *tieredWorld) onlyRemote() (n int) {
	for p := range faultPartitions {
		var bases []int64
		for _, m := range w.cluster.Members {
			bases = append(bases, localSegments(m, w.topic, p)...)
		}
		if len(bases) > 0 {
			n += int(slices.Min(bases))
		}
	}
	return n
}

func (w *tieredWorld) awaitUpload() {
	before := w.onlyRemote()
	upTo(tieredPatience).Until(w.t, "all replicas delete another uploaded segment", func() bool { return w.onlyRemote() > before })
}

func (w *tieredWorld) check(busy *busyTopic, reader *coldReader) {
	reader.stop()
	busy.stop()
	busy.running.Wait()
	for p := range faultPartitions {
		awaitColdReplicas(w.t, w.cluster, w.client, w.topic, p)
	}
	remote, acknowledged := w.onlyRemote(), load.Acknowledged(busy.producers)
	if remote <= acknowledged/2 {
		w.t.Errorf("only %d of %d records must come from the store", remote, acknowledged)
	}
	reader.compare(busy.end())
	w.counts["records acknowledged"] += acknowledged
	w.counts["records on no disk at the last read"] += remote
	w.counts["records read during the faults"] += reader.count
}

func (w *tieredWorld) deleteTopic() {
	objects := openBucket(w.t, w.store.Store)
	w.counts["objects deleted with their topic"] += len(objects.list(w.topic+"-", ""))
	w.store.Server.SetFault(buckettest.Away)
	deleteTopic(w.t, w.client, w.topic)
	victim := w.any()
	victim.Kill()
	victim.Start()
	w.store.Server.SetFault(buckettest.None)
	objects.awaitNone("cold") // also of the earlier rounds
}

// coldReader reads a topic from random offsets, again and again, and remembers what it got.
type coldReader struct {
	t    *testing.T
	stop func()

	// The reading goroutine owns these until stop returns.
	sums  [faultPartitions][]uint32 // the checksums of the values, by offset
	count int
}

func startColdReader(t *testing.T, c *harness.Cluster, topic string, seed uint64) *coldReader {
	ctx, cancel := context.WithCancel(t.Context())
	var reading sync.WaitGroup
	r := &coldReader{t: t, stop: func() { cancel(); reading.Wait() }}
	t.Cleanup(r.stop)
	random := rand.New(rand.NewPCG(seed, 0))
	reading.Go(func() {
		for ctx.Err() == nil && !t.Failed() {
			var next [faultPartitions]int64
			from := map[int32]kgo.Offset{}
			for p, sums := range r.sums {
				next[p] = int64(min(random.IntN(2*len(sums)+1), len(sums)))
				from[int32(p)] = kgo.NoResetOffset().At(next[p])
			}
			consumer := client(t, c.Addrs(), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
				kgo.FetchMaxWait(200*time.Millisecond), kgo.FetchMinBytes(10_000))
			r.read(ctx, consumer, next)
			consumer.Close()
		}
	})
	return r
}

// read polls for a second. next has the offsets at which the consumer begins.
func (r *coldReader) read(ctx context.Context, consumer *kgo.Client, next [faultPartitions]int64) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for ctx.Err() == nil {
		fetches := consumer.PollFetches(ctx)
		fetches.EachError(func(_ string, p int32, err error) {
			if code, is := errors.AsType[*kerr.Error](err); is && !code.Retriable && code != kerr.FencedLeaderEpoch || strings.Contains(err.Error(), "crc") {
				r.t.Errorf("partition %d, at %v: %v", p, next, err)
			}
		})
		for record := range fetches.RecordsAll() {
			p, sum := record.Partition, crc32.ChecksumIEEE(record.Value)
			if next[p] == int64(len(r.sums[p])) {
				r.sums[p] = append(r.sums[p], sum)
			}
			if record.Offset != next[p] || sum != r.sums[p][next[p]] {
				r.t.Errorf("partition %d: got offset %d with checksum %x, want %d with %x", p, record.Offset, sum, next[p], r.sums[p][next[p]])
				return
			}
			next[p]++
			r.count++
		}
	}
}

// compare checks that the topic has all that the reader got.
func (r *coldReader) compare(partitions [][]*kgo.Record) {
	for p, sums := range r.sums {
		for offset, sum := range sums {
			if offset >= len(partitions[p]) || sum != crc32.ChecksumIEEE(partitions[p][offset].Value) {
				r.t.Errorf("partition %d: a consumer got a record at offset %d that is not there at the end", p, offset)
				break
			}
		}
	}
}
