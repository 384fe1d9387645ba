package integration

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// emptyLeader changes the responses of a broker: the first fetches get no records, and the local log begins later.
type emptyLeader struct {
	cluster    *simulator.Cluster
	localStart int64
	code       int16        // of these fetches
	left       atomic.Int32 // how many of them
}

func (l *emptyLeader) dial(ctx context.Context, network, address string) (net.Conn, error) {
	broker, err := l.cluster.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	go func() {
		defer broker.Close()
		defer far.Close()
		for request := readFrame(far); request != nil; request = readFrame(far) {
			writeFrame(broker, request)
			response := readFrame(broker)
			if response == nil {
				return
			}
			writeFrame(far, l.change(request, response))
		}
	}()
	return near, nil
}

func readFrame(from net.Conn) []byte {
	var size uint32
	if binary.Read(from, binary.BigEndian, &size) != nil {
		return nil
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(from, frame); err != nil {
		return nil
	}
	return frame
}

func writeFrame(to net.Conn, frame []byte) {
	_, _ = to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)) // the next read fails too
}

func (l *emptyLeader) change(request, response []byte) []byte {
	const header = 5 // of a flexible response
	key := kmsg.Key(binary.BigEndian.Uint16(request))
	resp := key.Response()
	resp.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
	if key != kmsg.Fetch && key != kmsg.ListOffsets || resp.ReadFrom(response[header:]) != nil {
		return response
	}
	switch resp := resp.(type) {
	case *kmsg.ListOffsetsResponse:
		resp.Topics[0].Partitions[0].Offset = l.localStart
	case *kmsg.FetchResponse:
		if p := &resp.Topics[0].Partitions[0]; l.left.Add(-1) >= 0 {
			p.RecordBatches, p.ErrorCode = nil, l.code
		}
	}
	return resp.AppendTo(response[:header:header])
}

// An empty fetch below the high watermark ends a local log, but not a remote one.
func TestEmptyFetch(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		leader            *emptyLeader
		records, warnings int
	}{
		"compacted": {&emptyLeader{}, 0, 0},
		"download":  {&emptyLeader{localStart: 1}, 1, 0},
		"outage":    {&emptyLeader{localStart: 1, code: kerr.KafkaStorageError.Code}, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx := t.Context()
				cluster := simulator.Start(t, simulator.Topic("orders", 1))
				test.leader.cluster = cluster
				cl := cluster.Client(append(records.ReaderOptions(), kgo.Dialer(test.leader.dial))...)
				topic, err := records.Open(ctx, cl, "orders")
				if err := cmp.Or(err, cl.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()); err != nil {
					t.Fatal(err)
				}
				var read, scanned, warnings int
				test.leader.left.Store(2)
				reader := records.Reader{Client: cl, Warn: func(error) { warnings++ }}
				readErr := reader.Read(ctx, []records.Span{{Topic: "orders", End: 1}}, func(got []*kgo.Record) error { read += len(got); return nil })
				test.leader.left.Store(3)
				scanErr := topic.Scan(ctx, &records.Scan{End: 1, Committed: true}, func(got []records.Copy) error { scanned += len(got); return nil })
				if err := errors.Join(readErr, scanErr); err != nil || read != test.records || scanned != test.records || warnings != test.warnings {
					t.Errorf("read %d with %d warnings, scanned %d, %v; want %d with %d", read, warnings, scanned, err, test.records, test.warnings)
				}
			})
		})
	}
}
