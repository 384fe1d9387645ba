package compat

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestFewOpenFiles runs a broker that may open 512 files. Producers take more than half of them, and
// write to partitions that have more files than that. Then more clients connect than fit.
func TestFewOpenFiles(t *testing.T) {
	const limit, partitions, producers, rounds = 512, 150, 300, 4
	b := harness.StartGracchus(t, harness.Options{OpenFiles: limit})
	ctx := within(t, 5*time.Minute)
	admin := kadm.NewClient(franz(t, b))
	admin.SetTimeoutMillis(120_000)
	// Each batch begins a new segment.
	if _, err := admin.CreateTopic(ctx, partitions, 1, map[string]*string{"segment.bytes": kadm.StringPtr("300")}, "t"); err != nil {
		t.Fatal(err)
	}
	poller.Until(t, "all partitions have a leader", func() bool {
		ends, err := admin.ListEndOffsets(ctx, "t")
		return err == nil && ends.Error() == nil && len(ends["t"]) == partitions
	})

	conns := make([]net.Conn, producers)
	dial := func() net.Conn {
		c, err := net.Dial("tcp", b.Addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(3 * time.Minute))
		return c
	}
	for i := range conns {
		conns[i] = dial()
	}
	produceOnAll := func() {
		t.Helper()
		var wg sync.WaitGroup
		for i, c := range conns {
			wg.Go(func() {
				if err := produceOn(c, "t", int32(i%partitions)); err != nil {
					t.Errorf("producer %d: %v", i, err)
				}
			})
		}
		if wg.Wait(); t.Failed() {
			t.Fatal(b.Tail(10))
		}
	}
	for range rounds - 1 {
		produceOnAll()
	}
	read(t, b, "t", partitions, 0, producers*(rounds-1))

	// Further clients wait. They take nothing from those that are connected.
	surplus := make([]net.Conn, 150)
	for i := range surplus {
		surplus[i] = dial()
	}
	b.WaitFor("new connections wait", time.Minute)
	produceOnAll()
	for _, c := range conns {
		c.Close()
	}
	if err := produceOn(surplus[len(surplus)-1], "t", 0); err != nil {
		t.Errorf("a client that had to wait: %v", err)
	}
	read(t, b, "t", partitions, 0, producers*rounds+1)
	b.StopCleanly(t)
	if strings.Contains(b.Output(), "too many open files") {
		t.Errorf("the broker has run out of descriptors:\n%s", b.Tail(10))
	}
}

// produceOn writes one record over a connection, without retries.
func produceOn(c net.Conn, topic string, partition int32) error {
	r := kmsg.Record{Value: make([]byte, 150)}
	r.Length = int32(len(r.AppendTo(nil)) - 1) // without the byte of the length 0
	now := time.Now().UnixMilli()
	batch := sealed(kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: r.AppendTo(nil),
	})
	req := &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 120_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}},
	}}
	if _, err := c.Write(new(kmsg.RequestFormatter).AppendRequest(nil, req, 1)); err != nil {
		return err
	}
	var header [8]byte // size and correlation id
	if _, err := io.ReadFull(c, header[:]); err != nil {
		return err
	}
	body := make([]byte, binary.BigEndian.Uint32(header[:])-4)
	if _, err := io.ReadFull(c, body); err != nil {
		return err
	}
	resp := kmsg.ProduceResponse{Version: req.Version}
	if err := resp.ReadFrom(body); err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}
