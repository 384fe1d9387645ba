package peer

import (
	"encoding/binary"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A connection keeps its large buffer while large and small responses alternate, and then frees it.
func TestLargeBufferIsKeptForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, leader := net.Pipe()
		defer own.Close()
		l := &FetchConn{netConn: own, Timeout: time.Minute}
		fetch := func(size int) (large bool) {
			t.Helper()
			go func() {
				request, _ := protocol.ReadFrame(leader, 1<<10, nil) // RoundTrip reports a failure
				resp := kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: make([]byte, size)}}}}}
				body := resp.AppendTo(request[4:8:8]) // behind the correlation id
				_, _ = leader.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
			}()
			if err := l.RoundTrip(t.Context(), kmsg.NewPtrFetchRequest(), kmsg.NewPtrFetchResponse(), 0); err != nil {
				t.Fatal(err)
			}
			return cap(l.in) > keptResponse
		}
		fetch(4 * keptResponse)
		fetch(10)
		time.Sleep(keepLarge)
		if !fetch(10) {
			t.Error("the buffer is gone soon after a large response")
		}
		time.Sleep(time.Millisecond)
		if fetch(10) {
			t.Error("the buffer is still there long after a large response")
		}
	})
}
