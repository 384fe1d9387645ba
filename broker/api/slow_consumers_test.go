package api

import (
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
)

// slowLink delivers 5 MB a second.
type slowLink struct{ net.Conn }

func (l slowLink) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p[:min(len(p), 50_000)])
	time.Sleep(time.Duration(n) * time.Second / 5e6)
	return n, err
}

// Slow consumers read a backlog of many partitions. A follower, a producer with acks=all and a fast consumer wait for
// none of them. The slow ones get smaller responses, in which all partitions take turns.
func TestSlowConsumersHoldUpNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, consumers = 500, 3
		w := newWorldWithin(t, server.Config{FetchResponseBytes: 8 << 20})
		w.lead("backlog", partitions, 0)
		w.lead("other", 1, 0, self, 2)
		records := batch(1, 8<<10)
		for p := range int32(partitions) {
			w.produce("backlog", p, records)
		}
		var slow sync.WaitGroup
		for range consumers {
			c := slowLink{w.dial(w.brokers)}
			defer c.Close()
			slow.Go(func() { expectEveryPartition(w, c, partitions, len(records)) })
			synctest.Wait()
		}

		begin := time.Now()
		follower, fast := w.dial(w.brokers), w.dial(w.brokers)
		defer follower.Close()
		defer fast.Close()
		produce := produceOne("other", 0, -1, batch(1, 1))
		w.send(w.conn, produce, 9)
		synctest.Wait()
		for offset := range int64(2) {
			replicating := fetchOne("other", 0, offset)
			replicating.ReplicaID, replicating.MaxWaitMillis = 2, 0
			w.send(follower, replicating, 12)
			w.receive(follower, replicating)
		}
		if code := w.receive(w.conn, produce).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Errorf("Produce: error code %d", code)
		}
		req := fetchOne("other", 0, 0)
		w.send(fast, req, 12)
		if len(w.receive(fast, req).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches) == 0 {
			t.Error("the fast consumer got no records")
		}
		if waited := time.Since(begin); waited > 0 {
			t.Errorf("the producer, the follower and the fast consumer have waited %v", waited)
		}
		slow.Wait()
	})
}

// expectEveryPartition fetches the first batch of the backlog's partitions in a session. It never advances, so each
// partition keeps asking for room. After the response that opens the session, none may get a second turn while another
// has had none.
func expectEveryPartition(w *world, c io.ReadWriter, partitions int32, batchSize int) {
	req := fetchOne("backlog", 0, 0)
	req.Version, req.MaxBytes, req.SessionEpoch = 11, 50<<20, 0
	for p := int32(1); p < partitions; p++ {
		more := req.Topics[0].Partitions[0]
		more.Partition = p
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, more)
	}
	served := map[int32]bool{}
	for len(served) < int(partitions) {
		c.Write(protocoltest.Request(1, "slow", req)) // the read fails after an error
		frame, err := protocol.ReadFrame(c, 100<<20, nil)
		resp := kmsg.FetchResponse{Version: req.Version}
		if err == nil {
			err = resp.ReadFrom(frame[4:])
		}
		if err != nil || len(resp.Topics) == 0 || len(frame) > 2<<20 {
			w.t.Errorf("a response of %d bytes with %d topics, error %v; want records within the room", len(frame), len(resp.Topics), err)
			return
		}
		for _, p := range resp.Topics[0].Partitions {
			if len(p.RecordBatches) < batchSize || req.SessionEpoch == 0 {
				continue
			}
			if served[p.Partition] && len(served) < int(partitions) {
				w.t.Errorf("partition %d has a second turn after %d of %d partitions", p.Partition, len(served), partitions)
				return
			}
			served[p.Partition] = true
		}
		req.SessionID, req.SessionEpoch, req.Topics = resp.SessionID, req.SessionEpoch+1, nil
	}
}
