package integration

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const roundTrip = 50 * time.Millisecond

// distantLink counts what a distant source has sent.
type distantLink struct {
	bytes  atomic.Int64 // of records
	ranges atomic.Int64 // fetches without a session
}

func isRange(req *kmsg.FetchRequest) bool { return req.SessionEpoch < 0 }

func recordBytes(resp *kmsg.FetchResponse) (n int) {
	eachPart(resp, func(_ *kmsg.FetchResponseTopic, p *kmsg.FetchResponseTopicPartition) { n += len(p.RecordBatches) })
	return n
}

// distant delays each response as TCP does: a connection carries one window in each round trip.
func (p *sourceProxy) distant(roundTrip time.Duration, window int) *distantLink {
	link := &distantLink{}
	p.add(func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response {
		resp := forward()
		var size int
		if fetch, ok := req.(*kmsg.FetchRequest); ok {
			size = recordBytes(resp.(*kmsg.FetchResponse))
			link.bytes.Add(int64(size))
			if isRange(fetch) {
				link.ranges.Add(1)
			}
		}
		windows := max((size+window-1)/window, 1)
		time.Sleep(time.Duration(windows) * roundTrip)
		return resp
	})
	return link
}

// onBatches changes the batches of the fetches that pass a test. change returns nil to leave a batch out.
func (p *sourceProxy) onBatches(test func(*kmsg.FetchRequest) bool, change func(record.Batch) record.Batch) {
	p.onFetch(func(req *kmsg.FetchRequest, forward forwardFetch) *kmsg.FetchResponse {
		resp := forward()
		if test(req) {
			eachPart(resp, func(_ *kmsg.FetchResponseTopic, p *kmsg.FetchResponseTopicPartition) {
				p.RecordBatches = mapBatches(p.RecordBatches, change)
			})
		}
		return resp
	})
}

func mapBatches(records []byte, change func(record.Batch) record.Batch) (changed []byte) {
	for {
		b, rest, err := record.NextEntry(records)
		if err != nil {
			return changed
		}
		changed = append(changed, change(b)...)
		records = rest
	}
}

// beginToFollow is like follow, but returns at once.
func (s *site) beginToFollow(source *site) {
	s.Helper()
	settings := map[string]string{mirrorconfig.Topics: "t.*", mirrorconfig.ClusterID: source.broker.Info().ClusterID}
	s.must(mirrors.Store(s.Context(), s.client, "old", nil, settings))
}

// reach waits until t-0 has this end offset or a higher one, and returns the time.
func (s *site) reach(end int64) time.Time {
	s.Helper()
	if !poll.Within(10 * time.Minute).Every(roundTrip / 5).Reaches(func() bool { return s.log() != nil && s.log().EndOffset() >= end }) {
		s.Fatalf("the copy has not reached offset %d: %+v", end, s.mirror().Rows())
	}
	synctest.Wait() // several ranges may arrive at this instant, and the caller must see all of them
	return time.Now()
}

func (s *site) wholeSegment() []byte {
	s.Helper()
	data, err := vfs.ReadFile(s.host.Disk, firstSegment, 1<<30)
	s.must(err)
	return data
}

// expectWholeCopy waits until t-0 has caught up, and compares both logs.
func (s *site) expectWholeCopy(source *site) {
	s.Helper()
	end := source.endOf("t", 0)
	s.reach(end)
	time.Sleep(3 * time.Second)
	if p := s.expect(mirrorstatus.Following, 0, end); p.LagMS != 0 {
		s.Errorf("the lag is %d ms", p.LagMS)
	}
	if !bytes.Equal(s.wholeSegment(), source.wholeSegment()) {
		s.Error("the logs differ")
	}
}

// The order of simultaneous events can cost the copy a few round trips. With a small window it needs many, so those matter less.
func TestMirrorCopiesSeveralWindowsInARoundTrip(t *testing.T) {
	if testing.Short() {
		t.Skip("copies 150 MB")
	}
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		const window, size, batches = 1 << 20, 256 << 10, 560
		const to = 480 // the end comes over one connection
		link := proxy.distant(roundTrip, window)
		source.fill("t", 0, batches, size)
		target.beginToFollow(source)
		// Two or three responses come over one connection, while the others connect. They do not count.
		poll.Every(roundTrip/5).Until(t, "the first range", func() bool { return link.ranges.Load() > 0 })
		began := time.Now()
		first := target.endOf("t", 0)
		roundTrips := float64(target.reach(to).Sub(began)) / float64(roundTrip)
		windows := float64((target.endOf("t", 0)-first)*size) / window / roundTrips
		target.reach(batches)
		sent := float64(link.bytes.Load()) / (batches * size)
		t.Logf("%.2f windows in a round trip; the source has sent %.3f times the log", windows, sent)
		if windows < 3 || sent > 1.1 {
			t.Error("want at least 3 windows, and at most 1.1 times the log")
		}
	})
}

// The sizes of the other tests. A fetch asks for an eighth of the rate limit, so this limit makes the ranges small and the tests cheap.
const (
	smallRate    = 8 << 20
	smallWindow  = 32 << 10
	smallBatch   = 32 << 10
	smallBatches = 400
)

func withSmallRanges(t *testing.T, test func(t *testing.T, source, target *site, proxy *sourceProxy)) {
	withProxy(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		target.properties[mirrorconfig.BytesPerSecond] = strconv.Itoa(smallRate)
		target.continueOn(target.host)
		test(t, source, target, proxy)
	})
}

// changeRanges changes the part of each range.
func (p *sourceProxy) changeRanges(change func(*kmsg.FetchResponse, *kmsg.FetchResponseTopicPartition)) {
	var mu sync.Mutex
	p.onFetch(func(req *kmsg.FetchRequest, forward forwardFetch) *kmsg.FetchResponse {
		resp := forward()
		if isRange(req) {
			mu.Lock()
			defer mu.Unlock()
			change(resp, &resp.Topics[0].Partitions[0])
		}
		return resp
	})
}

func TestRangesOfWrongSizesGiveAnExactCopy(t *testing.T) {
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		link := proxy.distant(roundTrip, smallWindow)
		for range 2 {
			source.fill("t", 0, 120, smallBatch)
			source.fill("t", 0, 400, smallBatch/16) // one range covers the next ones
			source.fill("t", 0, 30, 3*smallBatch)   // the ranges leave holes
		}
		target.beginToFollow(source)
		target.expectWholeCopy(source)
		if n := link.ranges.Load(); n < 8 {
			t.Errorf("only %d ranges were fetched", n)
		}
	})
}

func TestRangesCrossTheEndsOfSegments(t *testing.T) {
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		const perSegment = 70
		var sessionBytes atomic.Int64
		proxy.onFetch(func(req *kmsg.FetchRequest, forward forwardFetch) *kmsg.FetchResponse {
			resp := forward()
			eachPart(resp, func(_ *kmsg.FetchResponseTopic, p *kmsg.FetchResponseTopicPartition) {
				all := p.RecordBatches
				p.RecordBatches = mapBatches(all, func(b record.Batch) record.Batch {
					if b.BaseOffset()/perSegment != record.Batch(all).BaseOffset()/perSegment {
						return nil
					}
					return b
				})
			})
			if !isRange(req) {
				sessionBytes.Add(int64(recordBytes(resp)))
			}
			return resp
		})
		proxy.distant(roundTrip, smallWindow)
		source.fill("t", 0, smallBatches, smallBatch)
		target.beginToFollow(source)
		target.expectWholeCopy(source)
		if n := sessionBytes.Load(); n > smallBatches*smallBatch/4 {
			t.Errorf("the session has fetched %d bytes", n)
		}
	})
}

func TestRangesKeepTheGapsOfCompaction(t *testing.T) {
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		source.fill("t", 0, smallBatches+1, smallBatch)
		source.must(source.set("min.compaction.lag.ms", "86400000"))
		source.must(source.set("cleanup.policy", "compact"))
		clean := func(b record.Batch) record.Batch {
			if offset := b.BaseOffset(); offset%7 == 3 || offset%100 > 80 {
				return nil
			}
			return b
		}
		proxy.onBatches(func(*kmsg.FetchRequest) bool { return true }, clean)
		link := proxy.distant(roundTrip, smallWindow)
		target.beginToFollow(source)
		target.reach(smallBatches + 1)
		if !bytes.Equal(target.wholeSegment(), mapBatches(source.wholeSegment(), clean)) || link.ranges.Load() == 0 {
			t.Errorf("the logs differ, or there was no range: %d", link.ranges.Load())
		}
	})
}

// The first offsets take few bytes, as in the compacted part of a log. So the first estimate leaves a hole as large as the backlog.
func TestMirrorLeavesALargeHoleToTheSession(t *testing.T) {
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		const sparseBatches, offsetsPerBatch, denseBatches = 150, 500, 300
		keys := slices.Repeat([]string{string(make([]byte, smallBatch/offsetsPerBatch/2))}, offsetsPerBatch)
		for range sparseBatches {
			source.write(keys...)
		}
		source.fill("t", 0, denseBatches, smallBatch)
		for range sparseBatches {
			source.write(keys...)
		}
		var denseInRanges atomic.Int64
		proxy.onBatches(isRange, func(b record.Batch) record.Batch {
			if b.Count() == 1 {
				denseInRanges.Add(1)
			}
			return b
		})
		proxy.distant(roundTrip, 4<<20)
		target.beginToFollow(source)
		target.expectWholeCopy(source)
		const perFetch = smallRate / 8 / smallBatch
		if n := denseInRanges.Load(); n == 0 || n > 5*perFetch { // the range that ends too early, and four fetches for the hole
			t.Errorf("the ranges have brought %d batches without a look at the rate limit", n)
		}
	})
}

func TestMirrorGoesOnWhenRangesFail(t *testing.T) {
	type response = kmsg.FetchResponse
	type part = kmsg.FetchResponseTopicPartition
	random := rand.New(rand.NewPCG(1, 1))
	for name, spoil := range map[string]func(*response, *part){
		"an error":          func(_ *response, p *part) { p.ErrorCode = kerr.FencedLeaderEpoch.Code },
		"no records":        func(_ *response, p *part) { p.RecordBatches = nil },
		"no whole batch":    func(_ *response, p *part) { p.RecordBatches = p.RecordBatches[:100] },
		"cut at random":     func(_ *response, p *part) { p.RecordBatches = p.RecordBatches[:random.IntN(len(p.RecordBatches))] },
		"another topic":     func(r *response, _ *part) { r.Topics[0].TopicID[0]++ },
		"a read replica":    func(_ *response, p *part) { p.PreferredReadReplica = 7 },
		"a quota":           func(r *response, _ *part) { r.Topics, r.ThrottleMillis = nil, 700 },
		"a quota with data": func(r *response, _ *part) { r.ThrottleMillis = 700 },
	} {
		t.Run(name, func(t *testing.T) {
			withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
				proxy.changeRanges(spoil)
				link := proxy.distant(roundTrip, smallWindow)
				source.fill("t", 0, smallBatches/2, smallBatch)
				target.beginToFollow(source)
				target.expectWholeCopy(source)
				if n := link.ranges.Load(); n == 0 || n > 20 {
					t.Errorf("%d ranges were fetched", n)
				}
			})
		})
	}
}

// A new connection may lead to a restored copy of the source, while an older one still leads to the original.
func TestMirrorMixesNoHistoriesOfTwoConnections(t *testing.T) {
	const epochPosition = 12 // the checksum does not cover the leader epoch
	otherHistory := func(b record.Batch) record.Batch {
		binary.BigEndian.PutUint32(b[epochPosition:], uint32(b.LeaderEpoch()+1))
		return b
	}
	t.Run("the ranges differ", func(t *testing.T) {
		withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
			proxy.onBatches(isRange, otherHistory)
			link := proxy.distant(roundTrip, smallWindow)
			source.fill("t", 0, smallBatches/2, smallBatch)
			target.beginToFollow(source)
			target.expectWholeCopy(source)
			if link.ranges.Load() == 0 {
				t.Error("there was no range")
			}
		})
	})
	t.Run("the session differs after the ranges", func(t *testing.T) {
		withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
			link := proxy.distant(roundTrip, smallWindow)
			proxy.onBatches(func(req *kmsg.FetchRequest) bool { return !isRange(req) && link.ranges.Load() > 0 }, otherHistory)
			source.fill("t", 0, smallBatches/2, smallBatch)
			target.follow(source)
			source.write("a")
			rounds()
			if p := target.mirror().Topics[0].Partitions[0]; p.State != mirrorstatus.Diverged {
				t.Errorf("got %+v", p)
			}
			if !bytes.HasPrefix(source.wholeSegment(), target.wholeSegment()) {
				t.Error("the copy has batches of both histories")
			}
		})
	})
}

func TestMirrorStopsReadingAheadOnAFullLink(t *testing.T) {
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		const batches, bytesPerSecond = 3 * smallBatches / 2, 500_000
		wire := make(chan struct{}, 1)
		onResponse(proxy, func(resp *kmsg.FetchResponse) {
			wire <- struct{}{}
			time.Sleep(time.Duration(recordBytes(resp)) * time.Second / bytesPerSecond)
			<-wire
		})
		link := proxy.distant(roundTrip, 4<<20)
		source.fill("t", 0, batches, smallBatch)
		target.beginToFollow(source)
		target.expectWholeCopy(source)
		const oneTrial = 8 + 3 // three ranges are under way at the verdict
		if n := link.ranges.Load(); n != oneTrial {
			t.Errorf("%d ranges were fetched", n)
		}
	})
}

func TestMirrorDoesNotReadAheadFromANearSource(t *testing.T) {
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		link := proxy.distant(time.Millisecond, smallWindow/16)
		source.fill("t", 0, smallBatches/2, smallBatch)
		target.beginToFollow(source)
		target.expectWholeCopy(source)
		if n := link.ranges.Load(); n != 0 {
			t.Errorf("%d ranges were fetched", n)
		}
	})
}

// One connection is slower than the rate limit here, and four are faster.
func TestRangesKeepTheRateLimitAndLetOtherPartitionsPass(t *testing.T) {
	if testing.Short() {
		t.Skip("copies 40 MB")
	}
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		const batches = 3 * smallBatches
		link := proxy.distant(roundTrip, 256<<10)
		simulator.CreateTopic(t, source.client, "t2", 1, nil)
		target.follow(source)
		source.fill("t", 0, batches, smallBatch)
		began := time.Now()
		var waits []time.Duration
		for live := int64(1); target.endOf("t", 0) < batches; live++ {
			source.fill("t2", 0, 1, 10)
			writtenAt := time.Now()
			poll.Within(time.Minute).Every(roundTrip).Reaches(func() bool { return target.endOf("t2", 0) == live })
			waits = append(waits, time.Since(writtenAt))
		}
		allowed := smallRate * (time.Since(began) + time.Second).Seconds() // the first second's bytes may come at once
		if got := link.bytes.Load(); float64(got) > allowed || link.ranges.Load() < 8 {
			t.Errorf("%d bytes have come with %d ranges, and the limit allows %.0f", got, link.ranges.Load(), allowed)
		}
		if longest := slices.Max(waits); longest > time.Second {
			t.Errorf("a record of another partition has waited for %v", longest)
		}
	})
}

func TestRangesSurviveARestartOfEitherCluster(t *testing.T) {
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		link := proxy.distant(roundTrip, smallWindow)
		source.fill("t", 0, smallBatches, smallBatch)
		target.beginToFollow(source)
		for _, s := range []*site{source, target} {
			before := link.ranges.Load()
			if !poll.Within(time.Minute).Reaches(func() bool { return link.ranges.Load() > before }) {
				t.Fatal("there was no range")
			}
			s.continueOn(s.host)
		}
		target.expectWholeCopy(source)
	})
}

func TestRangesGoOnAtANewLeaderHere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		there, here := simulator.NewHost(), simulator.NewHost()
		source := newSite(t, there, sourceAddress)
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.fill("t", 0, smallBatches, smallBatch)
		link := startProxy(t, here, there).distant(roundTrip, smallWindow)
		members := newMembers(t, here, map[string]string{
			mirrorconfig.BytesPerSecond: strconv.Itoa(smallRate), "default.replication.factor": "2",
		})
		members[1].beginToFollow(source)
		members[1].reach(smallBatches / 3)
		leader, follower := members[1], members[2]
		if leader.mirror().Topics[0].Partitions[0].Leader == 2 {
			leader, follower = follower, leader
		}
		before := link.ranges.Load()
		leader.stop()
		follower.reach(smallBatches)
		if after := link.ranges.Load(); before == 0 || after == before {
			t.Errorf("the first leader has fetched %d ranges, and the second one %d", before, after-before)
		}
		leader.start()
		rounds() // it catches up, and leads again
		leader.expectWholeCopy(source)
		follower.expectWholeCopy(source)
	})
}

func TestFailoverDuringATurnKeepsThePrefix(t *testing.T) {
	withSmallRanges(t, func(t *testing.T, source, target *site, proxy *sourceProxy) {
		link := proxy.distant(roundTrip, smallWindow)
		source.fill("t", 0, smallBatches, smallBatch)
		target.beginToFollow(source)
		target.reach(smallBatches / 3)
		target.failOver()
		copied := target.wholeSegment()
		rounds() // the ranges that were under way arrive
		if !bytes.Equal(target.wholeSegment(), copied) || !bytes.HasPrefix(source.wholeSegment(), copied) {
			t.Error("the copy has changed after the switch, or differs from the source")
		}
		if link.ranges.Load() == 0 || target.endOf("t", 0) == smallBatches {
			t.Error("the switch has come outside of a turn")
		}
		target.write("a")
	})
}
