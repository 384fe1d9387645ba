package api

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

func TestProduceWithoutAcknowledgement(t *testing.T) {
	w := newWorld(t)
	w.lead("t", 1, 0)
	c := w.dial(w.brokers)
	defer c.Close()
	w.send(c, produceOne("t", 0, 0, batch(2, 1)), 9)
	req := produceOne("t", 0, 1, batch(2, 1)) // the first request has no response, so this one gets the first response
	w.send(c, req, 9)
	if p := w.receive(c, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.BaseOffset != 2 {
		t.Errorf("got %+v, want offset 2", p)
	}
	w.send(c, produceOne("no", 0, 0, batch(2, 1)), 9)
	w.expectClosed(c)
}

// With a second in-sync replica, acks=all waits until this replica has the records or leaves
// the ISR, until the timeout, or until another broker leads. Later produce requests are
// appended meanwhile, and answered afterwards.
func TestProduceWaitsForReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead("t", 1, 0, 1, 2)
		c := w.dial(w.brokers)
		defer c.Close()
		begin := time.Now()
		all, leader := produceOne("t", 0, -1, batch(2, 1)), produceOne("t", 0, 1, batch(2, 1))
		w.send(c, all, 9)
		w.send(c, leader, 9)
		time.Sleep(300 * time.Millisecond)
		w.lead("t", 1, 1, 1) // the other replica has left the ISR
		p := w.receive(c, all).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if d := time.Since(begin); d != 300*time.Millisecond || p.ErrorCode != 0 || p.BaseOffset != 0 {
			t.Errorf("after %v: %+v, want offset 0 after 300ms", d, p)
		}
		p = w.receive(c, leader).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if p.ErrorCode != 0 || p.BaseOffset != 2 {
			t.Errorf("got %+v, want offset 2", p)
		}
		// With a single in-sync replica, there is no wait.
		w.send(c, all, 9)
		if p = w.receive(c, all).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != 4 {
			t.Errorf("got %+v, want offset 4", p)
		}
		// After the time-out, the records are in the log and the response says REQUEST_TIMED_OUT.
		w.lead("t", 1, 2, 1, 2)
		begin = time.Now()
		w.send(c, all, 9)
		w.send(c, fetchOne("t", 0, 0), 9) // answered only after the produce request
		p = w.receive(c, all).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if d := time.Since(begin); d != time.Second || p.ErrorCode != kerr.RequestTimedOut.Code || p.BaseOffset != 6 {
			t.Errorf("after %v: %+v, want RequestTimedOut with offset 6 after 1s", d, p)
		}
		req := fetchOne("t", 0, 0)
		req.SetVersion(9)
		w.receive(c, req)
		// Another broker leads now, so it is unknown whether the records will stay.
		w.send(c, all, 9)
		synctest.Wait()
		w.assign("t", 1, 2, 3, []int32{1, 2})
		p = w.receive(c, all).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.BaseOffset != 8 {
			t.Errorf("got %+v, want NotLeaderForPartition with offset 8", p)
		}
	})
}

// While a produce request waits for replicas, its memory serves the next requests. What was appended
// does not change, whether the wait succeeds or not (CVE-2026-35554).
func TestMemoryOfWaitingProduce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.lead("t", 1, 0, 1, 2)
		c := w.dial(w.brokers)
		defer c.Close()
		for _, size := range []int{100, 40_000} { // in a chunk, and in a buffer of its own
			records := batch(1, size)
			waiting, next := produceOne("t", 0, -1, records), produceOne("no", 0, 1, bytes.Repeat([]byte("x"), len(records)))
			w.send(c, waiting, 9)
			w.send(c, next, 9)
			p := w.receive(c, waiting).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			if p.ErrorCode != kerr.RequestTimedOut.Code {
				t.Errorf("got %+v, want RequestTimedOut", p)
			}
			w.receive(c, next)
			part, err := w.replicas.ByName(protocol.TopicPartition{Topic: "t"})
			if err != nil {
				t.Fatal(err)
			}
			log, err := part.Log()
			if err != nil {
				t.Fatal(err)
			}
			read, err := log.Reader.Read(p.BaseOffset, 1<<20, p.BaseOffset+1, true)
			if err != nil {
				t.Fatal(err)
			}
			got, err := read.AppendTo(nil)
			read.Release()
			const header = 16 // with the offset and the epoch, which the broker sets
			if err != nil || len(got) != len(records) || !bytes.Equal(got[header:], records[header:]) {
				t.Errorf("the log has %d other bytes than the %d that were sent, %v", len(got), len(records), err)
			}
		}
	})
}

// A leadership ends before the broker has the new metadata. The requests that waited still name the new leader.
func TestWaitingRequestsNameTheNewLeader(t *testing.T) {
	for version := int16(10); version <= 13; version++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.lead("t", 2, 0, self, 2)
			w.lead("stays", 1, 0)
			req := produceOne("t", 0, -1, batch(1, 1))
			req.Topics = append(req.Topics, produceOne("stays", 0, -1, batch(1, 1)).Topics[0], produceOne("t", 1, -1, batch(1, 1)).Topics[0])
			fetch := fetchOne("t", 0, 0)
			fetch.MaxWaitMillis, fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = 500, 0
			producer, consumer := w.dial(w.clients), w.dial(w.clients)
			defer producer.Close()
			defer consumer.Close()
			w.send(producer, req, version)
			w.send(consumer, fetch, 16)
			synctest.Wait()
			w.assignRoles("t", 2, 2, 1, []int32{self, 2})

			resp := w.receive(producer, req).(*kmsg.ProduceResponse)
			for i, want := range []leaderHint{{2, 1}, noHint, {2, 1}} {
				p := resp.Topics[i].Partitions[0]
				if got := (leaderHint{p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch}); got != want || (p.ErrorCode == 0) != (want == noHint) {
					t.Errorf("v%d, topic %d: %+v, want the hint %v", version, i, p, want)
				}
			}
			if len(resp.Brokers) != 1 || resp.Brokers[0].NodeID != 2 {
				t.Errorf("v%d: the response has the nodes %+v, want broker 2", version, resp.Brokers)
			}
			if got := w.receive(consumer, fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0]; got.CurrentLeader.LeaderID != 2 {
				t.Errorf("the fetch got %+v, want a hint of broker 2", got)
			}
		})
	}
}
