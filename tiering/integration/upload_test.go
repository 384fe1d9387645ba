package integration

import (
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

func TestTieredSegmentStaysUntilItsUploadIsRecorded(t *testing.T) {
	runTiered(t, 2, func(c *tieredCase) {
		c.fail(http.MethodPut, "manifest", buckettest.Hang)
		values := c.write("kept", 15)
		c.segmentsBecome(uploading)
		c.alter(metadataTopic, "max.message.bytes=20")
		c.store.Inject(nil)
		c.reports(tierstatus.Upload, tierstatus.Metadata, "MESSAGE_TOO_LARGE")
		c.has(0, 0, 1)
		if start := c.Nodes[1].MainLog(0).LocalStartOffset(); start != 0 {
			c.T.Errorf("the follower's disk begins at %d", start)
		}
		c.alter(metadataTopic, "max.message.bytes=100000")
		c.leftDisks(0, 9, c.Nodes...)
		c.segmentsBecome(uploaded) // no second upload
		c.readsFrom(0, values)
	})
}

func TestTieredOutageAddsFewRecords(t *testing.T) {
	simulator.SkipLong(t)
	runTiered(t, 1, func(c *tieredCase) {
		c.store.SetFault(buckettest.Away)
		c.write("kept", 25)
		time.Sleep(8 * time.Minute)
		c.segmentsBecome(abandoning, abandoning)
		c.reports(tierstatus.Upload, tierstatus.Unavailable, "")
		c.has(0, 0, 0)
		c.metrics(map[string]int{"remotecopyerrors_total": 2, "remotecopybytes_total": 0, "remotecopylagsegments": 2, "remotecopylagbytes": 1500})
		c.store.Inject(nil)
		c.segmentsBecome(abandoned, abandoned, uploaded, uploaded)
		c.has(0, 20, 2)
		c.recovers()
		c.metrics(map[string]int{
			"remotecopyrequests_total": 4, "remotecopybytes_total": 1500, "remotecopylagbytes": 0, "remotelogsizebytes": 1500, "remotelogmetadatacount": 2,
		})
	}, "remote.log.manager.task.interval.ms=30000")
}

// A full store deletes objects, and takes none.
func TestTieredRefusedUploadsBecomeRare(t *testing.T) {
	simulator.SkipLong(t)
	runTiered(t, 1, func(c *tieredCase) {
		c.fail(http.MethodPut, "manifest", buckettest.Denied)
		c.write("kept", 15)
		time.Sleep(15 * time.Minute)
		c.store.Inject(nil)
		c.has(0, 10, 1)
		time.Sleep(time.Minute)
		c.expectUploadAfter(c.segments(), 5, 25, abandoned)
	})
}

func TestTieredInterruptedUploadIsDeleted(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fail(http.MethodPut, "manifest", buckettest.Hang)
		c.write("kept", 15)
		c.segmentsBecome(uploading)
		key := c.objects()[0]
		c.leader.Kill()
		c.store.Inject(nil)
		c.restart()
		c.segmentsBecome(abandoning, uploaded)
		c.store.SetObject(key, []byte("a late upload"))
		c.segmentsBecome(abandoned, uploaded)
		c.has(0, 10, 1)
	})
}

func TestTieredWritesWaitForSlowFollowers(t *testing.T) {
	runTiered(t, 3, func(c *tieredCase) {
		c.reassign(metadataTopic, 2)
		c.reassign(metadataTopic, 2, 1, 3)
		c.write("kept", 10)
		heal := c.Cut([2]string{simulator.BrokerHost(3), simulator.BrokerHost(2)})
		c.write("roll", 1)
		time.Sleep(2 * time.Second)
		heal()
		c.segmentsBecome(uploaded)
	}, "gracchus.failover.timeout.ms=0") // else the broken link moves the leader
}

func TestTieredUploadQuota(t *testing.T) {
	const quota = "remote.log.manager.copy.max.bytes.per.second"
	runTiered(t, 1, func(c *tieredCase) {
		setQuota := func(value string) {
			if message := simulator.AlterBrokerConfig(c.T, c.kafka, "1", quota, value, kmsg.IncrementalAlterConfigOpSet); message != "" {
				c.T.Fatal(message)
			}
		}
		c.write("kept", 65)
		time.Sleep(25 * time.Second)
		c.metrics(map[string]int{"remotecopybytes_total": 3 * 750}) // after 0, 10 and 20 s
		setQuota("1")
		time.Sleep(20 * time.Second)
		c.deleteRecords(simulator.MainTopic, 10) // deletions do not wait for the quota
		c.has(10, 30, 2)
		setQuota("1000000")
		c.has(10, 60, 5)
		if simulator.Scrape(c.T, c.leader.Broker()).Sum(".*remote_copy_throttle_time_max") < 9000 {
			c.T.Error("the metrics lack the pauses")
		}
	}, quota+"=75")
}

// The quota puts ten seconds between the uploads. Producers write before the first one only.
func TestTieredUploadsPauseForProducers(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		noJitter := simnet.Quality{Delay: time.Millisecond}
		c.Net.SetQuality(simulator.BrokerHost(1), storeHost, noJitter)
		c.Net.SetQuality(storeHost, simulator.BrokerHost(1), noJitter)
		var mu sync.Mutex
		var puts []time.Time
		c.store.Inject(func(r *http.Request) (none buckettest.Fault) {
			mu.Lock()
			defer mu.Unlock()
			if r.Method == http.MethodPut && strings.HasPrefix(buckettest.Key(r), simulator.MainTopic+"-") {
				puts = append(puts, time.Now())
			}
			return none
		})
		c.write("kept", 25)
		c.has(0, 20, 2)
		mu.Lock()
		times := slices.Clone(puts)
		mu.Unlock()
		if len(times) != 6 {
			c.T.Fatalf("the store got %d objects, want 6", len(times))
		}
		if busy, quiet := times[2].Sub(times[0]), times[5].Sub(times[3]); busy <= quiet {
			c.T.Errorf("an upload took %v with producers, and %v without", busy, quiet)
		}
	}, "remote.log.manager.copy.max.bytes.per.second=75")
}

func TestTieredUploadAfterAnAge(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.write("kept", 3)
		time.Sleep(8 * time.Second)
		if got := c.segments(); len(got) > 0 {
			c.T.Fatalf("the segments are %q before the records are ten seconds old, want none", got)
		}
		for range 3 {
			time.Sleep(8 * time.Second)
			if got := c.segments(); !slices.Equal(got, []lifecycle{uploaded}) {
				c.T.Fatalf("the segments are %q, want one that is uploaded", got)
			}
		}
	}, "gracchus.remote.upload.ms=10000", "remote.log.manager.task.interval.ms=600000")
}

func TestTieredStopWhileTheStoreHangs(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		c.fail(http.MethodPut, "log", buckettest.Hang)
		c.write("more", 10)
		c.segmentsBecome(uploaded, uploaded, uploaded, uploading)
		c.store.SetFault(buckettest.Hang)
		c.kafka.AddConsumeTopics(simulator.MainTopic)
		time.Sleep(time.Second)
		c.leader.Terminate()
		c.Within(3*time.Second, "the broker has stopped", func() bool { return async.IsClosed(c.leader.Ended()) })
	})
}

func TestTieredStorageOffStartsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 1, nil)
		time.Sleep(time.Minute)
		stacks := make([]byte, 4<<20)
		all := string(stacks[:runtime.Stack(stacks, true)])
		all = strings.ReplaceAll(all, "gracchus/tiering/integration", "these tests")
		if b.Parts().Tiering != nil || strings.Contains(all, "gracchus/tiering") {
			t.Errorf("tiered storage runs:\n%s", all)
		}
		if topics, err := b.Parts().ZK.Topics.List(t.Context(), nil); err != nil || slices.Contains(topics, metadataTopic) {
			t.Errorf("the topics are %q, error %v", topics, err)
		}
	})
}

func TestTieredUploadsStopInAnotherStore(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		c.fail(http.MethodGet, "", buckettest.Missing)
		c.write("more", 10)
		c.reports(tierstatus.Upload, tierstatus.Missing, "check its URL or mount, or delete the records before offset 30")
		c.has(0, 30, 3)
		c.deleteRecords(simulator.MainTopic, 30)
		c.has(30, 40, 1)
	})
}

func TestTieredReadFailureEndsWithItsRecords(t *testing.T) {
	runTiered(t, 1, func(c *tieredCase) {
		c.fill()
		c.fail(http.MethodGet, "log", buckettest.Missing)
		c.kafka.AddConsumeTopics(simulator.MainTopic)
		c.reports(tierstatus.Read, tierstatus.Missing, "the segment before offset 10")
		c.deleteRecords(simulator.MainTopic, 30)
		if failures := c.status().Failures; len(failures) > 0 {
			c.T.Errorf("the leader still reports %+v", failures)
		}
	})
}
