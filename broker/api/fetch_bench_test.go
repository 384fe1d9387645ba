package api

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/fetch"
)

// BenchmarkParallelFetches runs many readers of one partition each, whose fetches wait for a millisecond. It is for
// profiles of the locks that fetches share:
//
//	go test ./broker/api -run '^$' -bench ParallelFetches -cpu 64 -mutexprofile mutex.prof
func BenchmarkParallelFetches(b *testing.B) {
	for _, kind := range []struct {
		name      string
		epoch     int32
		followers bool
	}{{"sessions", 0, false}, {"no sessions", -1, false}, {"followers", 0, true}} {
		b.Run(kind.name, func(b *testing.B) {
			const readers, followers, version = 512, 64, 11 // each follower has eight fetchers
			w := newWorld(b)
			w.leadWithFollowers("t", readers, followers)
			var left atomic.Int64
			var all sync.WaitGroup
			start := make(chan struct{})
			for partition := range int32(readers) {
				c := w.dial(w.brokers)
				defer c.Close()
				req := fetchOne("t", partition, 0)
				req.SessionEpoch = kind.epoch
				if kind.followers {
					req.ReplicaID = self + 1 + partition%followers
				}
				w.send(c, req, version)
				req.SessionID = w.receive(c, req).(*kmsg.FetchResponse).SessionID
				req.MaxWaitMillis = 1
				if req.SessionID != 0 {
					req.Topics = nil
				}
				all.Go(func() {
					<-start
					if err := fetchRepeatedly(c, req, &left); err != nil {
						b.Error(err)
					}
				})
			}
			left.Store(int64(b.N))
			b.ReportAllocs()
			b.ResetTimer()
			close(start)
			all.Wait()
			b.StopTimer()
		})
	}
}

// leadWithFollowers creates a topic whose partitions have replicas on so many registered brokers, besides this one.
func (w *world) leadWithFollowers(topic string, partitions, followers int32) {
	brokers := kmsg.NewPtrUpdateMetadataRequest()
	brokers.ControllerID, brokers.ControllerEpoch, brokers.BrokerEpoch = self, 3, -1
	var replicas []int32
	for id := self; id <= self+followers; id++ {
		replicas = append(replicas, id)
		brokers.LiveBrokers = append(brokers.LiveBrokers, kmsg.UpdateMetadataRequestLiveBroker{ID: id})
	}
	w.lead(topic, partitions, 0, replicas...)
	call[*kmsg.UpdateMetadataResponse](w, 8, brokers)
}

// BenchmarkIdleFetchWithoutSession measures a fetch of 1,000 partitions that waits for a millisecond in vain.
func BenchmarkIdleFetchWithoutSession(b *testing.B) {
	for name, waitingBytes := range map[string]int64{"within the budget": fetchLimits.WaitingBytes, "beyond the budget": 0} {
		b.Run(name, func(b *testing.B) {
			const partitions = 1000
			w := newFetchWorld(b, func(cfg *fetch.Config) { cfg.WaitingBytes = waitingBytes })
			w.lead("t", partitions, 0)
			req := fetchFirst("t", partitions)
			req.MaxWaitMillis = 60_000
			w.send(w.connect(), req, 11) // another consumer
			req.MaxWaitMillis = 1
			var left atomic.Int64
			left.Store(int64(b.N))
			b.ReportAllocs()
			b.ResetTimer()
			if err := fetchRepeatedly(w.connect(), req, &left); err != nil {
				b.Fatal(err)
			}
			b.StopTimer()
		})
	}
}

// fetchRepeatedly sends a request until none is left, with the next epoch if it has a session. It decodes no response.
func fetchRepeatedly(c net.Conn, req *kmsg.FetchRequest, left *atomic.Int64) error {
	var formatter kmsg.RequestFormatter
	var frame []byte
	response := make([]byte, 4)
	for left.Add(-1) >= 0 {
		if req.SessionID != 0 {
			req.SessionEpoch++
		}
		frame = formatter.AppendRequest(frame[:0], req, 1)
		if _, err := c.Write(frame); err != nil {
			return err
		}
		if _, err := io.ReadFull(c, response[:4]); err != nil {
			return err
		}
		size := int(binary.BigEndian.Uint32(response[:4]))
		response = slices.Grow(response[:0], size)
		if _, err := io.ReadFull(c, response[:size]); err != nil {
			return err
		}
	}
	return nil
}
