package commitlog

import (
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// Kafka's last offset is always that of a record or a marker. Programs that read a topic to its end rely on that, and would wait for
// ever at a gap. So clients see the log end before its last blank batches (record.Batch.IsBlank), until a record follows them.

// blanks knows where a log may have blank batches. It is replaced when that changes, which also drops its cache.
type blanks struct {
	below int64 // the log has none from this offset on
	from  int64 // the offsets from here to below are known to be blank
	last  atomic.Pointer[trimmedEnd]
}

// trimmedEnd is an argument of TrimBlanks, and its result.
type trimmedEnd struct{ end, trimmed int64 }

// resetBlanks must follow each replacement of the producers' state. The caller holds mu.
func (p *Producers) resetBlanks() {
	if p.state.Gap().To == 0 {
		p.blanks.Store(nil)
	} else {
		p.blanks.Store(&blanks{from: p.state.EndOffset(), below: p.state.EndOffset()})
	}
}

// addBlank notes an appended batch. The caller holds mu.
func (p *Producers) addBlank(b record.Batch) {
	next := &blanks{from: b.BaseOffset(), below: b.NextOffset()}
	if last := p.blanks.Load(); last != nil && last.below == next.from {
		next.from = last.from
	}
	p.blanks.Store(next)
}

// TrimNewBlanks is TrimBlanks for the last blank batches that this process has appended. It never reads the disk.
func (l *Log) TrimNewBlanks(end int64) int64 {
	if b := l.Producers.blanks.Load(); b != nil && end <= b.below {
		return min(end, b.from)
	}
	return end
}

// TrimBlanks returns end without the blank batches directly before it. It reads the disk only in a log that has had a gap, and only once
// for the same end. It returns end if a read fails.
func (l *Log) TrimBlanks(end int64) int64 {
	b := l.Producers.blanks.Load()
	if b == nil || end > b.below {
		return end
	}
	known := b.last.Load()
	if known == nil || known.end != end {
		trimmed, err := l.Reader.firstOfBlanks(end)
		if err != nil {
			return end
		}
		known = &trimmedEnd{end: end, trimmed: trimmed}
		b.last.Store(known)
	}
	return min(max(known.trimmed, l.StartOffset()), end)
}

// firstOfBlanks goes back from end through the blank batches.
func (rd *Reader) firstOfBlanks(end int64) (int64, error) {
	for {
		header, err := rd.batchHeaderOf(end-1, rd.offsets.end.Load())
		if err != nil || !header.IsBlank() {
			return end, err
		}
		end = header.BaseOffset()
	}
}
