package api

import (
	"context"
	"encoding/binary"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// unlimitedFetchesAtOnce is how many fetches without max_bytes are handled at the same time. Only clients from before
// Kafka 0.10.1 send them, and each can take as much memory as fetch.max.bytes.
const unlimitedFetchesAtOnce = 12

// withinResponseRoom lowers the max_bytes of a Fetch request to the room that the server has for its response. Clients
// and sessions already take turns among their partitions if that limit leaves some out.
func withinResponseRoom(handle server.Handler) server.Handler {
	unlimited := make(chan struct{}, unlimitedFetchesAtOnce)
	return func(ctx context.Context, r *server.Request) error {
		if field := maxBytesField(r.Header.Version, r.Body); field != nil {
			room := r.ResponseRoom(int32(binary.BigEndian.Uint32(field)))
			binary.BigEndian.PutUint32(field, uint32(room))
			return handle(ctx, r)
		}
		if err := async.Acquire(ctx, unlimited); err != nil {
			return err
		}
		defer func() { <-unlimited }()
		return handle(ctx, r)
	}
}

// maxBytesField returns the bytes of max_bytes in the body of a Fetch request, or nil if it has none.
func maxBytesField(version int16, body []byte) []byte {
	at := 8 // after max_wait_ms and min_bytes
	if version < 15 {
		at += 4 // and replica_id
	}
	if version < 3 || len(body) < at+4 {
		return nil
	}
	return body[at : at+4]
}
