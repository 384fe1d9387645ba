package bucket

import (
	"context"
	"io"
)

type pauseKey struct{}

// WithPause returns a context that makes Put call pause before it checksums or sends each piece of at most 256 KiB.
// pause may sleep briefly. The calls of one Put do not overlap.
func WithPause(ctx context.Context, pause func()) context.Context {
	return context.WithValue(ctx, pauseKey{}, pause)
}

func pause(ctx context.Context) {
	if f, ok := ctx.Value(pauseKey{}).(func()); ok {
		f()
	}
}

// pausingReader pauses before each read.
type pausingReader struct {
	ctx  context.Context
	from io.Reader
}

func (r pausingReader) Read(p []byte) (int, error) {
	pause(r.ctx)
	return r.from.Read(p)
}
