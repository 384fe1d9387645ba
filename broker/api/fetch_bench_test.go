package api

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// BenchmarkParallelFetches runs many readers of one partition each, whose fetches wait for a millisecond. It is for
// profiles of the locks that fetches share:
//
//	go test ./broker/api -run '^$' -bench ParallelFetches -cpu 64 -mutexprofile mutex.prof
func BenchmarkParallelFetches(b *testing.B) {
	for _, kind := range []struct {
		name           string
		replica, epoch int32
	}{{"sessions", -1, 0}, {"no sessions", -1, -1}, {"followers", 2, 0}} {
		b.Run(kind.name, func(b *testing.B) {
			const readers, version = 512, 11
			w := newWorld(b)
			w.lead("t", readers, 0, self, 2)
			var left atomic.Int64
			var all sync.WaitGroup
			start := make(chan struct{})
			for partition := range int32(readers) {
				c := w.dial(w.brokers)
				defer c.Close()
				req := fetchOne("t", partition, 0)
				req.ReplicaID, req.SessionEpoch = kind.replica, kind.epoch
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

// fetchRepeatedly sends a request until none is left, with the next epoch if it has a session. It decodes no response.
func fetchRepeatedly(c net.Conn, req *kmsg.FetchRequest, left *atomic.Int64) error {
	var formatter kmsg.RequestFormatter
	var frame []byte
	response := make([]byte, 1024)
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
		if _, err := io.ReadFull(c, response[:binary.BigEndian.Uint32(response)]); err != nil {
			return err
		}
	}
	return nil
}
