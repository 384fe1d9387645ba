package bucket

import (
	"context"
	"io"
)

type pauseKey struct{}

// WithPause lets a caller slow an upload down, for example to leave processor time for producers. It returns a context for a
// bucket's Put. Put works in pieces of at most 256 KiB, and calls pause before it checksums or sends each piece. pause may sleep
// briefly. One Put never calls it concurrently.
func WithPause(ctx context.Context, pause func()) context.Context {
	return context.WithValue(ctx, pauseKey{}, pause)
}

func pause(ctx context.Context) {
	if f, ok := ctx.Value(pauseKey{}).(func()); ok {
		f()
	}
}

type pausingReader struct {
	ctx  context.Context
	from io.Reader
}

func (r pausingReader) Read(p []byte) (int, error) {
	pause(r.ctx)
	return r.from.Read(p)
}
