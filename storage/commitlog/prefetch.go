package commitlog

import "github.com/gracchus-mq/gracchus/internal/sys/prefetch"

// Prefetch begins to load the memory that an append needs. Call it before other work, such as validation.
func (l *Log) Prefetch() {
	prefetch.Object(l)
	prefetch.Object(l.segments.active())
}

// prefetchParts begins to load what the fields of the log and of its active segment point to. The caller holds
// mu, which everybody needs to change these fields.
func (l *Log) prefetchParts() {
	prefetch.Object(l.Producers.state)
	prefetch.Object(l.segments.active().file)
	if epochs := l.Metadata.epochs.entries; len(epochs) > 0 {
		prefetch.Object(&epochs[len(epochs)-1])
	}
	if t := &l.Reader.tail; t.n%tailLength < len(t.ring) {
		prefetch.Object(&t.ring[t.n%tailLength])
	}
}
