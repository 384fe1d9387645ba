package api

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func fetchInEpoch(replicaID, epoch int32, offset int64) *kmsg.FetchRequest {
	req := fetchOne("t", 0, offset)
	req.ReplicaID, req.ReplicaState.ID = replicaID, replicaID
	req.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
	return req
}

func epochEndRequest(replicaID, current, wanted int32) *kmsg.OffsetForLeaderEpochRequest {
	return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: replicaID, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: current, LeaderEpoch: wanted}}},
	}}
}

// firstError returns the error of a response's first partition.
func firstError(resp kmsg.Response) error {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		return kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.ProduceResponse:
		return kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
	}
	return kerr.ErrorForCode(resp.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode)
}

// expectAfter sends a request, and checks the time and the error of its response. event, if not nil, happens at that time.
func (w *world) expectAfter(wait time.Duration, want error, version int16, req kmsg.Request, event func()) {
	w.t.Helper()
	c := w.dial(w.brokers)
	defer c.Close()
	began := time.Now()
	w.send(c, req, version)
	var err error
	took := make(chan time.Duration, 1)
	go func() {
		defer func() { took <- time.Since(began) }() // also if receive fails
		err = firstError(w.receive(c, req))
	}()
	if event != nil {
		time.Sleep(wait)
		event()
	}
	if d := <-took; d != wait || err != want {
		w.t.Errorf("got %v after %v, want %v after %v", err, d, want, wait)
	}
}

func TestConsumerWithOldEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead("t", 1, 4, self, 2)
		w.lead("t", 1, 5, self, 2)
		// Records of a newer epoch than that of the fetch can make librdkafka skip others.
		w.expectAfter(0, kerr.FencedLeaderEpoch, 15, fetchInEpoch(-1, 4, 0), nil)
		same := call[*kmsg.FetchResponse](w, 16, fetchInEpoch(-1, 4, 0))
		if hint := same.Topics[0].Partitions[0].CurrentLeader; firstError(same) != kerr.NotLeaderForPartition || hint.LeaderID != self || hint.LeaderEpoch != 5 {
			t.Errorf("got %+v, want NotLeaderForPartition and this broker in epoch 5", same)
		}
		w.expectAfter(0, nil, 4, epochEndRequest(-1, 4, 4), nil)
		w.expectAfter(0, nil, 2, epochEndRequest(-1, 4, 4), nil)
		w.expectAfter(0, kerr.FencedLeaderEpoch, 16, fetchInEpoch(-1, 3, 0), nil)
		w.expectAfter(0, kerr.FencedLeaderEpoch, 16, fetchInEpoch(2, 4, 0), nil)
		w.expectAfter(0, kerr.FencedLeaderEpoch, 4, epochEndRequest(2, 4, 4), nil)

		w.assignRoles("t", 1, 2, 6, []int32{self, 2})
		w.expectAfter(0, kerr.FencedLeaderEpoch, 15, fetchInEpoch(-1, 4, 0), nil)
		resp := call[*kmsg.FetchResponse](w, 16, fetchInEpoch(-1, 4, 0))
		if hint := resp.Topics[0].Partitions[0].CurrentLeader; firstError(resp) != kerr.NotLeaderForPartition || hint.LeaderID != 2 || hint.LeaderEpoch != 6 {
			t.Errorf("got %+v, want NotLeaderForPartition and leader 2 in epoch 6", resp)
		}

		w.lead("t", 1, 7, self, 2) // the log may have been truncated in between
		w.expectAfter(0, kerr.FencedLeaderEpoch, 16, fetchInEpoch(-1, 5, 0), nil)
		w.expectAfter(0, kerr.FencedLeaderEpoch, 4, epochEndRequest(-1, 5, 5), nil)
	})
}

func TestConsumerAheadOfRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.assign("t", 1, 2, 4, []int32{self, 2})
		req := fetchInEpoch(-1, 5, 0)
		req.MinBytes, req.MaxWaitMillis = 0, 50
		w.expectAfter(50*time.Millisecond, kerr.UnknownLeaderEpoch, 16, req, nil)
		req.MaxWaitMillis = 5000
		w.expectAfter(maxRoleWait, kerr.UnknownLeaderEpoch, 16, req, nil)
		w.expectAfter(100*time.Millisecond, nil, 16, req, func() { w.lead("t", 1, 5) })
		w.expectAfter(100*time.Millisecond, nil, 4, epochEndRequest(-1, 6, 5), func() { w.lead("t", 1, 6) })
		w.expectAfter(0, kerr.UnknownLeaderEpoch, 4, epochEndRequest(2, 7, 6), nil)
	})
}

func TestNewLeadershipEndsFollowersFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead("t", 1, 0, self, 2)
		req := fetchInEpoch(2, 0, 0)
		req.MaxWaitMillis = 500
		w.expectAfter(100*time.Millisecond, nil, 16, req, func() { w.lead("new", 1, 0, self, 2) })
		w.expectAfter(10*time.Millisecond, nil, 16, req, nil) // the follower does not have its role yet
		req.Topics = append(req.Topics, fetchOne("new", 0, 0).Topics...)
		w.expectAfter(500*time.Millisecond, nil, 16, req, nil)
	})
}

type fakeFailover struct {
	timeout     time.Duration
	unconfirmed atomic.Bool
}

func (f *fakeFailover) EvictionTimeout() time.Duration { return f.timeout }
func (f *fakeFailover) Unconfirmed() bool              { return f.unconfirmed.Load() }

func TestAcks1WaitsForFollowersWhileTheLeaderCanBeEvicted(t *testing.T) {
	const timeout = 300 * time.Millisecond
	req := produceOne("t", 0, 1, batch(1, 1))
	fetchFrom := func(w *world, offset int64) func() {
		return func() { call[*kmsg.FetchResponse](w, 16, fetchInEpoch(2, 0, offset)) }
	}
	for name, script := range map[string]func(*world, *fakeFailover){
		"the follower fetches": func(w *world, _ *fakeFailover) {
			w.expectAfter(100*time.Millisecond, nil, 9, req, fetchFrom(w, 1))
		},
		"a late follower is excused until it has caught up": func(w *world, _ *fakeFailover) {
			w.expectAfter(timeout, nil, 9, req, nil)
			w.expectAfter(0, nil, 9, req, nil)
			fetchFrom(w, 2)()
			w.expectAfter(100*time.Millisecond, nil, 9, req, fetchFrom(w, 3))
		},
		"a follower that is late twice is excused for half a minute": func(w *world, _ *fakeFailover) {
			for offset := range int64(2) {
				w.expectAfter(timeout, nil, 9, req, nil)
				fetchFrom(w, offset+1)()
			}
			w.expectAfter(0, nil, 9, req, nil)
			fetchFrom(w, 3)()
			time.Sleep(30 * time.Second)
			w.expectAfter(100*time.Millisecond, nil, 9, req, fetchFrom(w, 4))
		},
		"the client has less time than a fail-over takes": func(w *world, f *fakeFailover) {
			f.timeout = 2 * time.Second
			w.expectAfter(f.timeout, nil, 9, req, nil)
		},
		"the leader is cut off": func(w *world, f *fakeFailover) {
			time.AfterFunc(timeout/2, func() { f.unconfirmed.Store(true) })
			w.expectAfter(timeout+minSyncWait, kerr.RequestTimedOut, 9, req, nil)
		},
		"the leader is confirmed again before the follower is late": func(w *world, _ *fakeFailover) {
			time.AfterFunc(timeout/2, func() { w.replicas.ReleaseAcks(true) })
			w.expectAfter(timeout, nil, 9, req, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				failover := &fakeFailover{timeout: timeout}
				w := newWorldWith(t, server.Config{}, func(d *Deps) { d.Evictions = failover })
				w.lead("t", 1, 0, self, 2)
				script(w, failover)
			})
		})
	}
}

func TestShortTimeOutOfAcksAll(t *testing.T) {
	const syncTime = 20 * time.Millisecond
	for name, c := range map[string]struct {
		replicas []int32
		after    time.Duration
		want     error
	}{
		"does not apply to the leader's own disk": {[]int32{self}, syncTime, nil},
		"applies to followers":                    {[]int32{self, 2}, time.Millisecond, kerr.RequestTimedOut},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.lead("t", 1, 0, c.replicas...)
				w.produce("t", 0, batch(1, 1)) // the first append needs more syncs
				w.disk.Delay(func(call vfstest.Call) time.Duration {
					if call.Op == vfstest.OpSync {
						return syncTime
					}
					return 0
				})
				defer w.disk.Delay(nil)
				req := produceOne("t", 0, replica.AcksAll, batch(1, 1))
				req.TimeoutMillis = 1
				w.expectAfter(c.after, c.want, 9, req, nil)
			})
		})
	}
}

func TestUnconfirmedLeaderWaitsForFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failover fakeFailover
		w := newWorldWith(t, server.Config{}, func(d *Deps) { d.Evictions = &failover }, "min.insync.replicas=3")
		w.lead("t", 1, 0, self, 2, 3)
		tooFew := replica.RoleChange{Partition: protocol.TopicPartition{Topic: "t"}, Leader: self, LeaderEpoch: 1, Replicas: []int32{self, 2, 3}, ISR: []int32{self, 2}}
		if errs, err := w.replicas.Roles.Apply(t.Context(), 3, []replica.RoleChange{tooFew}); err != nil || errs[0] != nil {
			t.Fatal(errs, err)
		}
		w.expectAfter(0, kerr.NotEnoughReplicas, 9, produceOne("t", 0, -1, batch(1, 1)), nil)
		req := produceOne("t", 0, 1, batch(1, 1))
		w.expectAfter(0, nil, 9, req, nil)
		failover.unconfirmed.Store(true)
		w.expectAfter(100*time.Millisecond, nil, 9, req, func() { call[*kmsg.FetchResponse](w, 16, fetchInEpoch(2, 1, 2)) })
		w.expectAfter(minSyncWait, kerr.RequestTimedOut, 9, req, nil)
		w.expectAfter(100*time.Millisecond, kerr.NotLeaderForPartition, 9, req, func() { w.assign("t", 1, 2, 2, []int32{self, 2}) })
	})
}

func TestHandOverRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead("t", 1, 4, self, 2, 3)
		handOver, produce := epochEndRequest(2, 4, replica.HandOverEpoch), produceOne("t", 0, 1, batch(1, 1))
		client := w.dial(w.clients)
		defer client.Close()
		w.send(client, handOver, 4)
		w.receive(client, handOver)
		w.expectAfter(0, kerr.FencedLeaderEpoch, 4, epochEndRequest(2, 3, replica.HandOverEpoch), nil)
		w.expectAfter(0, nil, 9, produce, nil) // neither a client nor a late request begins a hand-over

		w.expectAfter(0, kerr.OffsetNotAvailable, 4, handOver, nil)
		w.expectAfter(minSyncWait, kerr.RequestTimedOut, 9, produce, nil)
		call[*kmsg.FetchResponse](w, 16, fetchInEpoch(2, 4, 1))
		w.expectAfter(0, nil, 4, handOver, nil)
		w.lead("t", 1, 6, self, 2, 3)
		w.expectAfter(0, nil, 9, produce, nil)
	})
}

func TestShareHints(t *testing.T) {
	w := newWorld(t)
	encoder := shareEncoder{
		shareRecords: &shareRecords{broker: self, replicas: w.replicas, view: w.view},
		fetch:        true,
		version:      1,
		listener:     w.view.Snapshot().Brokers()[0].Endpoints[0].Listener,
	}
	expect := func(err error, want int32) {
		t.Helper()
		var encoded server.Response
		encoder.encode(&encoded, &share.Response{Results: []share.Result{{PartitionID: share.PartitionID{Topic: topicID("t")}, Err: err}}})
		resp := kmsg.ShareFetchResponse{Version: 1}
		if err := resp.ReadFrom(encoded.Buf); err != nil {
			t.Fatal(err)
		}
		if got := resp.Topics[0].Partitions[0].CurrentLeader.LeaderID; got != want || want >= 0 && (len(resp.NodeEndpoints) != 1 || resp.NodeEndpoints[0].NodeID != want) {
			t.Errorf("leader %d at %+v, want %d", got, resp.NodeEndpoints, want)
		}
	}
	w.assign("t", 1, 2, 3, []int32{self, 2})
	expect(kerr.NotLeaderForPartition, -1) // the member may know more than this broker
	w.lead("t", 1, 4, self, 2)
	expect(kerr.NotLeaderForPartition, -1)
	w.assignRoles("t", 1, 2, 5, []int32{self, 2})
	expect(kerr.NotLeaderForPartition, 2)
	expect(kerr.TopicAuthorizationFailed, -1)
	w.assign("t", 1, 9, 6, []int32{9}) // not alive
	expect(kerr.NotLeaderForPartition, -1)
}

func TestProducerAheadOfRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.assign("t", 1, 2, 4, []int32{self, 2})
		req := produceOne("t", 0, 1, batch(1, 1))
		w.expectAfter(0, kerr.NotLeaderForPartition, 9, req, nil) // this client uses no hints
		w.expectAfter(maxProduceRoleWait, kerr.NotLeaderForPartition, 10, req, nil)
		w.expectAfter(20*time.Millisecond, nil, 10, req, func() { w.lead("t", 1, 5, self, 2) })
		w.expectAfter(0, nil, 10, req, nil)
		w.assign("t", 1, 2, 6, []int32{self, 2})
		w.expectAfter(0, kerr.NotLeaderForPartition, 10, req, nil) // the producer is behind, and needs the hint
	})
}

// A raised limit makes the next leader skip offsets, so a client must not be able to send one.
func TestOnlyBrokersRaiseLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead("t", 1, 4, self, 2)
		const limitTag = 10_000
		raise := epochEndRequest(logend.AnyReplica, -1, logend.LastEpoch)
		raise.Topics[0].Partitions[0].UnknownTags.Set(limitTag, []byte{0, 0, 0, 0, 0, 0, 0, 77})
		expectLimit := func(want int64) {
			t.Helper()
			if log, err := w.replicas.DescribeLog(t0); err != nil || log.Limit != want {
				t.Errorf("the limit is %d, want %d; error %v", log.Limit, want, err)
			}
		}
		client := w.dial(w.clients)
		defer client.Close()
		w.send(client, raise, 4)
		w.receive(client, raise)
		expectLimit(0)
		w.expectAfter(0, nil, 4, raise, nil)
		expectLimit(77)
	})
}
