package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
)

// await starts an asynchronous operation and waits for its result. call starts the operation, which passes its result to
// respond. If the broker begins to stop first, await returns resultIfStopping instead. The error is that of ctx, which
// ends with the connection. respond never blocks, even if the client has disconnected.
//
// call must not keep any part of the request body, because await releases that memory. The connection is not read during the
// wait, because responses keep the order of the requests.
func await[T any](ctx context.Context, r *server.Request, resultIfStopping T, call func(respond func(T))) (T, error) {
	result := make(chan T, 1)
	call(func(t T) { result <- t })
	select {
	case t := <-result:
		return t, nil
	default:
	}
	// The result is not there yet, and may take long. Free the request's memory meanwhile: its body, and what it has reserved.
	r.ReleaseBody()
	r.ReleaseReserved()
	r.Pause()
	defer r.Resume()
	select {
	case t := <-result:
		return t, nil
	case <-r.Draining():
		return resultIfStopping, nil
	case <-ctx.Done():
		return resultIfStopping, ctx.Err()
	}
}

// awaitError is like await, for an operation whose result is only an error, which it returns as responseErr. If the broker begins
// to stop first, responseErr is NOT_COORDINATOR, so that the client looks for the next coordinator. err is the error of ctx.
func awaitError(ctx context.Context, r *server.Request, call func(respond func(error))) (responseErr, err error) {
	return await(ctx, r, error(kerr.NotCoordinator), call)
}
