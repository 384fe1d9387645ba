package integration

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

type forwardFetch = func() *kmsg.FetchResponse

// fill writes batches of one record.
func (s *site) fill(topic string, partition int32, batches, size int) {
	s.Helper()
	producer := s.host.Client(s.T, kgo.SeedBrokers(s.address), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(10<<20), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	value := make([]byte, size)
	for range batches {
		s.must(producer.ProduceSync(s.Context(), &kgo.Record{Topic: topic, Partition: partition, Value: value}).FirstErr())
	}
}

func (s *site) endOf(topic string, partition int32) int64 {
	log, _ := s.broker.Parts().Store.Log(protocol.TopicPartition{Topic: topic, Partition: partition})
	return log.HighWatermark()
}

func (s *site) idOf(topic string) protocol.TopicID {
	t, _ := s.broker.Parts().View.Snapshot().Topic(topic)
	return t.ID
}

func (s *site) mirrorMetrics() string {
	var out strings.Builder
	w := metrics.NewWriter(&out)
	s.broker.Parts().Mirrors.WriteMetrics(w)
	s.must(w.Flush())
	return out.String()
}

// gate holds up the requests that pass it while it is closed.
type gate struct{ closed atomic.Bool }

func (g *gate) pass() {
	const longerThanAnyTest = 24 * time.Hour
	if !poll.Within(longerThanAnyTest).Reaches(func() bool { return !g.closed.Load() }) {
		panic("the test has not opened its gate")
	}
}

// holdFetches returns a gate in front of the source. It sees no deletion while the gate is closed, because it gets no fetch.
func (p *sourceProxy) holdFetches(t *testing.T) *gate {
	g := &gate{}
	t.Cleanup(func() { g.closed.Store(false) })
	p.onFetch(func(_ *kmsg.FetchRequest, forward forwardFetch) *kmsg.FetchResponse {
		g.pass()
		return forward()
	})
	return g
}

// withoutSessions makes the source refuse fetch sessions. Those of Gracchus would notice a new topic.
func (p *sourceProxy) withoutSessions() {
	p.onFetch(func(req *kmsg.FetchRequest, forward forwardFetch) *kmsg.FetchResponse {
		req.SessionID, req.SessionEpoch = 0, -1
		return forward()
	})
}

func TestMirrorTakesNothingFromANewTopicOfTheSameName(t *testing.T) {
	for name, c := range map[string]struct {
		records, start int64
		withoutIDs     bool
		want           mirrorstatus.State
	}{
		"more records":    {records: 5, want: mirrorstatus.SourceReplaced},
		"as many records": {records: 3, want: mirrorstatus.SourceReplaced},
		"a higher start":  {records: 3, start: 2, want: mirrorstatus.SourceReplaced},
		"no topic ids":    {records: 5, withoutIDs: true, want: mirrorstatus.Diverged},
	} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
				proxy.limitVersion(kmsg.Fetch, 12)
				proxy.withoutSessions()
				if c.withoutIDs {
					proxy.limitVersion(kmsg.Metadata, 9)
				}
				link := proxy.holdFetches(t)
				source.fill("t", 0, 2, 10)
				target.follow(source)
				source.fill("t", 0, 1, 10)
				rounds()
				target.expect(mirrorstatus.Following, 0, 3)

				link.closed.Store(true)
				time.Sleep(time.Second)
				source.deleteTopic()
				time.Sleep(time.Second)
				simulator.CreateTopic(t, source.client, "t", 1, nil)
				source.fill("t", 0, int(c.records), 20)
				source.must(source.trim(c.start))
				link.closed.Store(false)
				rounds()
				target.expect(c.want, 0, 3)
			})
		})
	}
}

func TestMirrorCopiesNoOffsetsOfANewTopicOfTheSameName(t *testing.T) {
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		link := proxy.holdFetches(t)
		source.fill("t", 0, 3, 10)
		source.commit(3)
		target.follow(source)
		link.closed.Store(true)
		time.Sleep(time.Second)
		source.deleteTopic()
		time.Sleep(time.Second)
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.commit(1)
		rounds()
		offsets, err := target.admin.FetchOffsets(t.Context(), "g")
		if got := offsets["t"][0].At; err != nil || got != 3 {
			t.Errorf("the group is at %d: %v", got, err)
		}
	})
}

func TestMirrorChecksTopicsOnlyWhenItMust(t *testing.T) {
	for name, version := range map[string]int16{"a busy source with ids": 13, "an idle source without": 12} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
				proxy.limitVersion(kmsg.Fetch, version)
				proxy.withoutSessions()
				source.write("a")
				target.follow(source)
				var requests atomic.Int64
				onResponse(proxy, func(*kmsg.MetadataResponse) { requests.Add(1) })
				onResponse(proxy, func(*kmsg.ListOffsetsResponse) { requests.Add(1) })
				for range 40 {
					if version > 12 {
						source.write("b")
					}
					time.Sleep(maxFetchWait)
				}
				if n := requests.Load(); n > 10 { // the rounds and the leaders' epochs need some
					t.Errorf("40 fetches came with %d other requests", n)
				}
			})
		})
	}
}

// maxFetchWait is how long Kafka waits for records, also for remote ones.
const maxFetchWait = 500 * time.Millisecond

func TestMirrorUsesTheQuotaOfItsSource(t *testing.T) {
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		const quota, window, size = 100_000, 10 * time.Second, 20_000
		type sample struct {
			at    time.Time
			bytes int
		}
		var sent []sample
		proxy.onFetch(func(req *kmsg.FetchRequest, forward forwardFetch) *kmsg.FetchResponse {
			allowed := int(quota * window.Seconds())
			req.MaxBytes = min(req.MaxBytes, int32(allowed))
			resp := forward()
			sent = slices.DeleteFunc(sent, func(s sample) bool { return time.Since(s.at) > window })
			sent = append(sent, sample{time.Now(), len(resp.AppendTo(nil))})
			for _, s := range sent {
				allowed -= s.bytes
			}
			if allowed < 0 {
				resp.Topics, resp.ThrottleMillis, sent = nil, int32(1-allowed*1000/quota), sent[:len(sent)-1]
			}
			return resp
		})
		source.fill("t", 0, 400, size)
		began := time.Now()
		target.follow(source)
		time.Sleep(time.Minute)
		if got, want := target.endOf("t", 0)*size, int64(quota*time.Since(began).Seconds()); got < want*2/3 {
			t.Errorf("%d bytes have come, and the quota allows %d", got, want)
		}
	})
}

// slowStore keeps the records of a topic below an offset in tiered storage. A response lacks them if reading them takes too long.
func (p *sourceProxy) slowStore(source *site, topic string, localStart int64, takes func(bytes int) time.Duration) {
	p.add(func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response {
		resp := forward()
		if list, ok := req.(*kmsg.ListOffsetsRequest); ok && len(list.Topics) > 0 && list.Topics[0].Partitions[0].Timestamp == -4 {
			for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
				for i := range t.Partitions {
					if t.Topic == topic {
						t.Partitions[i].Offset = localStart
					}
				}
			}
		}
		return resp
	})
	id := source.idOf(topic)
	onResponse(p, func(resp *kmsg.FetchResponse) {
		var remote []*kmsg.FetchResponseTopicPartition
		var bytes int
		eachPart(resp, func(t *kmsg.FetchResponseTopic, p *kmsg.FetchResponseTopicPartition) {
			if t.TopicID == id && len(p.RecordBatches) > 0 {
				remote, bytes = append(remote, p), bytes+len(p.RecordBatches)
			}
		})
		if bytes == 0 {
			return
		}
		took := takes(bytes)
		time.Sleep(min(took, maxFetchWait))
		for _, p := range remote {
			if took > maxFetchWait {
				p.RecordBatches = nil
			}
		}
	})
}

func TestMirrorReadsFromASlowStore(t *testing.T) {
	for name, localStart := range map[string]int64{"the source names its local start": 20, "it does not": 0} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
				const partitions = 6
				simulator.CreateTopic(t, source.client, "t2", partitions, nil)
				for p := range int32(partitions) {
					source.fill("t2", p, 20, 50_000)
				}
				proxy.slowStore(source, "t2", localStart, func(bytes int) time.Duration { return time.Duration(bytes) * time.Second / 1_500_000 })
				target.follow(source) // the store needs 4 s
				for p := range int32(partitions) {
					if end := target.endOf("t2", p); end != 20 {
						t.Errorf("partition %d ends at %d", p, end)
					}
				}
			})
		})
	}
}

// lockedBuffer takes the log of a broker.
type lockedBuffer struct {
	sync.Mutex
	bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.Lock()
	defer b.Unlock()
	return b.Buffer.Write(p)
}

// expectStall checks all that an operator can see of t-0.
func (s *site) expectStall(reason string) {
	s.Helper()
	m := s.mirror()
	if p := m.Rows()[0]; p.State != "stalled" || !strings.Contains(p.Reason, reason) || p.LagRecords <= 0 {
		s.Fatalf("got %+v, want a stall with %q", p, reason)
	}
	if notes, doctor := strings.Join(m.Notes(), ""), strings.Join(m.Diagnosis().Waiting, ""); !strings.Contains(notes, reason) || !strings.Contains(doctor, reason) {
		s.Errorf("describe says %q, and doctor %q", notes, doctor)
	}
	if got := s.mirrorMetrics(); !strings.Contains(got, `gracchus_mirror_stalled{mirror="old",topic="t",partition="0"} 1`) {
		s.Error(got)
	}
}

func TestMirrorReportsAStoreThatIsTooSlow(t *testing.T) {
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		var log lockedBuffer
		target.host.Logger = slog.New(slog.NewTextHandler(&log, nil))
		target.continueOn(target.host)
		simulator.CreateTopic(t, source.client, "t2", 1, nil)
		source.fill("t", 0, 3, 10)
		source.commit(0)
		var mended atomic.Bool
		proxy.slowStore(source, "t", 3, func(int) time.Duration {
			if mended.Load() {
				return 0
			}
			return time.Second
		})
		target.follow(source)
		for i := range int64(40) {
			source.fill("t2", 0, 1, 10)
			time.Sleep(time.Millisecond)
			if target.endOf("t2", 0) != i+1 {
				t.Fatal("the local partition waits for the store")
			}
			time.Sleep(time.Second)
		}
		target.expectStall("does not send them")
		if got := target.broker.Parts().Mirrors.TopicStatus("t")[0]; got.State != mirrorstatus.Following {
			t.Errorf("coordinators get %+v", got)
		}
		mended.Store(true)
		rounds()
		rounds()
		if p := target.expect(mirrorstatus.Following, 0, 3); p.Reason != "" {
			t.Error(p.Reason)
		}
		log.Lock()
		defer log.Unlock()
		if n := strings.Count(log.String(), "a partition is stalled"); n != 1 {
			t.Errorf("the log has %d lines about the stall", n)
		}
	})
}

func TestMirrorSaysWhyItStandsStill(t *testing.T) {
	for reason, spoil := range map[string]func(*kmsg.FetchResponse){
		"a quota of the source": func(resp *kmsg.FetchResponse) { resp.Topics, resp.ThrottleMillis = nil, 700 },
		"does not send them":    func(resp *kmsg.FetchResponse) { resp.Topics = nil },
	} {
		t.Run(reason, func(t *testing.T) {
			withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
				source.write("a")
				target.follow(source)
				onResponse(proxy, spoil)
				time.Sleep(time.Second)
				source.write("b")
				time.Sleep(2 * time.Minute)
				target.expectStall(reason)
			})
		})
	}
}

func TestMirrorReportsADiskThatHangs(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.properties["log.initial.task.delay.ms"] = "3600000" // time stands still while retention waits for a mutex
		target.continueOn(target.host)
		target.follow(source)
		var disk gate
		defer rounds() // the broker sees that the disk works again
		defer disk.closed.Store(false)
		hang := func(name string) {
			if strings.Contains(name, "/t-0/") {
				disk.pass()
			}
		}
		disk.closed.Store(true)
		target.host.OnSync.Store(&hang)
		source.write("a") // the first batch of an epoch syncs a file
		time.Sleep(40 * time.Second)
		if p := target.mirror().Rows()[0]; p.State != "stalled" || !strings.Contains(p.Reason, "disks") {
			t.Errorf("got %+v", p)
		}
	})
}

func TestMirrorPartitionsTakeTurns(t *testing.T) {
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		const partitions, large = 12, 7
		simulator.CreateTopic(t, source.client, "t2", partitions, nil)
		for p := range int32(partitions) {
			if p == large {
				source.fill("t2", p, 2, 200_000)
			} else {
				source.fill("t2", p, 3, 60_000)
			}
		}
		proxy.withoutSessions()
		proxy.onFetch(func(req *kmsg.FetchRequest, forward forwardFetch) *kmsg.FetchResponse {
			req.MaxBytes = 100_000
			time.Sleep(4 * time.Second)
			return forward()
		})
		target.follow(source)
		var waited bool
		for range 2 * partitions {
			m := target.mirror()
			waited = waited || strings.Contains(strings.Join(m.Notes(), ""), "its turn")
			if got := target.mirrorMetrics(); strings.Contains(got, `state="stalled"`) {
				t.Fatal(m.Notes())
			}
			time.Sleep(4 * time.Second)
		}
		for p := range int32(partitions) {
			if end := target.endOf("t2", p); end < 2 || !waited {
				t.Errorf("partition %d ends at %d; one has waited for its turn: %v", p, end, waited)
			}
		}
	})
}

func TestMirrorCopiesWhatAConsumerCanRead(t *testing.T) {
	for name, change := range map[string]func(int16, *kmsg.FetchResponseTopicPartition){
		"a preferred read replica": func(version int16, p *kmsg.FetchResponseTopicPartition) {
			if version >= 11 {
				p.PreferredReadReplica, p.RecordBatches = 7, nil
			}
		},
		"no high watermark": func(_ int16, p *kmsg.FetchResponseTopicPartition) { p.HighWatermark = -1 },
	} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
				onResponse(proxy, func(resp *kmsg.FetchResponse) {
					eachPart(resp, func(_ *kmsg.FetchResponseTopic, p *kmsg.FetchResponseTopicPartition) { change(resp.Version, p) })
				})
				source.write("a")
				target.follow(source)
				source.write("b")
				time.Sleep(2 * time.Minute)
				target.expect(mirrorstatus.Following, 0, 2)
			})
		})
	}
}

func TestMetricsSayWhatAMirrorCopies(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		expect := func(series string) {
			t.Helper()
			if got := target.mirrorMetrics(); !strings.Contains(got, `gracchus_mirror_copies{mirror="old",what=`+series) {
				t.Errorf("%s is not in\n%s", series, got)
			}
		}
		target.follow(source)
		expect(`"new-topics"} 1`)
		expect(`"acls"} 0`)
		target.follow(source, mirrorconfig.Topics, "")
		expect(`"new-topics"} 0`)
	})
}
