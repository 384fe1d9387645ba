package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
)

// await runs call and waits for its result. When the broker stops, it returns stopped instead.
// Meanwhile the connection is not read, because responses keep the order of the requests. Kafka mutes
// the channel for this. call must not keep any part of the request body, whose memory is released.
//
// The error is that of ctx, which ends with the connection. respond never blocks, even if the client
// has disconnected.
func await[T any](ctx context.Context, r *server.Request, stopped T, call func(respond func(T))) (T, error) {
	result := make(chan T, 1)
	call(func(t T) { result <- t })
	select {
	case t := <-result:
		return t, nil
	default:
	}
	r.ReleaseBody()
	r.ReleaseReserved()
	r.Pause()
	defer r.Resume()
	select {
	case t := <-result:
		return t, nil
	case <-r.Draining():
		return stopped, nil
	case <-ctx.Done():
		return stopped, ctx.Err()
	}
}

// awaitError is await for calls that return only an error. When the broker stops, the error is that
// another broker will be the coordinator.
func awaitError(ctx context.Context, r *server.Request, call func(respond func(error))) (failed, err error) {
	return await(ctx, r, error(kerr.NotCoordinator), call)
}
