package controller

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// recorder records the requests to each broker.
type recorder struct {
	*fakeBrokers
	mu       sync.Mutex
	requests map[int32][]kmsg.Request
}

func (r *recorder) Send(ctx context.Context, to peer.Target, req kmsg.Request) (kmsg.Response, error) {
	resp, err := r.fakeBrokers.Send(ctx, to, req)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.requests[to.Broker] = append(r.requests[to.Broker], decoded(r.t, req))
	}
	return resp, err
}

// take returns the requests to a broker since the last call: the number of partitions in
// each LeaderAndIsr, and the number per topic in each UpdateMetadata.
func (r *recorder) take(broker int32) (roles []int, states []map[string]int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, req := range r.requests[broker] {
		switch req := req.(type) {
		case *kmsg.LeaderAndISRRequest:
			n := 0
			for _, topic := range req.TopicStates {
				n += len(topic.PartitionStates)
			}
			roles = append(roles, n)
		case *kmsg.UpdateMetadataRequest:
			count := map[string]int{}
			for _, topic := range req.TopicStates {
				count[topic.Topic] += len(topic.PartitionStates)
			}
			states = append(states, count)
		}
	}
	r.requests[broker] = nil
	return roles, states
}

// The first LeaderAndIsr after a broker's restart, or from a new controller, must name all
// partitions of the broker, because Kafka's brokers drop the high watermarks of all others.
// A broker never receives only a part of a new topic. A restarted broker of Kafka receives
// all topics at once.
func TestFirstRequestsAreComplete(t *testing.T) {
	race.Skip(t, "it is about many partitions, which the race detector makes slow")
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, nil)
		defer tc.close()
		r := &recorder{fakeBrokers: tc.fakes, requests: map[int32][]kmsg.Request{}}
		tc.sender, tc.batchPartitions = r, 1000
		tc.startController()
		tc.brokerUp(2)
		tc.brokerUp(3)
		synctest.Wait()
		all := map[string]int{"a": 700, "b": 2000, "c": 700}
		partitions := 0
		for _, topic := range []string{"a", "b", "c"} {
			tc.must(tc.createTopic(topic, slices.Repeat([][]int32{{2, 3}}, all[topic]), nil))
			partitions += all[topic]
		}
		synctest.Wait()
		check := func(when string, broker int32, first int) {
			t.Helper()
			roles, states := r.take(broker)
			if first > 0 && (len(roles) == 0 || roles[0] != first) {
				t.Errorf("%s, broker %d received LeaderAndIsr with %v partitions, want %d in the first", when, broker, roles, first)
			}
			known := map[string]bool{}
			for _, count := range states {
				for topic, n := range count {
					if n != all[topic] && !known[topic] {
						t.Errorf("%s, broker %d first received %d partitions of topic %s, want %d", when, broker, n, topic, all[topic])
					}
					known[topic] = true
				}
			}
		}
		for broker := range int32(3) {
			check("after the creation", 1+broker, 0)
		}
		tc.bounce(2)
		synctest.Wait()
		check("after its restart", 2, partitions)
		r.take(kafkaBroker)
		tc.bounce(kafkaBroker)
		synctest.Wait()
		r.mu.Lock()
		first, _ := r.requests[kafkaBroker][0].(*kmsg.UpdateMetadataRequest)
		r.mu.Unlock()
		if first == nil || len(first.TopicStates) != len(all) || len(first.LiveBrokers) == 0 {
			t.Errorf("the first request to a restarted broker does not contain all topics and brokers")
		}
		check("after its restart", kafkaBroker, partitions)
		r.take(2)
		tc.endSelf()
		time.Sleep(2 * sessionTimeout)
		synctest.Wait()
		if epoch, active := tc.controller.Active(); !active || epoch != 2 {
			t.Fatalf("controller epoch %d, active %v", epoch, active)
		}
		check("by a new controller", 2, partitions)
		check("by a new controller", 3, partitions)
	})
}
