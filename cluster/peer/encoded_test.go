package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
)

// A large request may take longer than the timeout while the broker keeps reading. It fails when the broker stops.
func TestLongRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout, pieces = 10 * time.Second, 20
		req := &Encoded{Request: &kmsg.UpdateMetadataRequest{Version: 8}}
		for i := range pieces {
			req.Body = append(req.Body, slices.Repeat([]byte{byte(i)}, writeBufferBytes/2+i))
		}
		want := protocoltest.Request(0, "controller", req)
		own, other := net.Pipe()
		defer other.Close()
		c := newConn(own, cluster.Endpoint{}, Config{RequestTimeout: timeout, MaxResponse: 1 << 10})
		sent := &call{ctx: context.Background(), req: req, done: make(chan outcome, 1)}
		go c.read()
		go c.write(sent, "controller")

		got := make([]byte, len(want))
		for piece := range slices.Chunk(got, writeBufferBytes) {
			time.Sleep(timeout / 2)
			if _, err := io.ReadFull(other, piece); err != nil {
				t.Fatal(err)
			}
		}
		if !bytes.Equal(got, want) {
			t.Error("the frame differs from one that is encoded at once")
		}
		began := time.Now()
		if result := <-sent.done; !errors.Is(result.err, ErrDisconnected) || time.Since(began) > timeout {
			t.Errorf("without a response: %v after %v", result.err, time.Since(began))
		}
	})
}
