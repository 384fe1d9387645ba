package copier

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// quietTime is how long a source may be silent before an idle partition counts as behind.
const quietTime = 4 * maxWait

// progress is what a partition reports. It is safe for concurrent use.
type progress struct {
	mu        sync.Mutex
	state     mirrorstatus.State
	reason    string
	sourceEnd int64
	missed    int64
	began     time.Time
	// completeAt is when the partition last had everything, or zero. While it has everything, the responses leave it
	// out. Then confirmed points to the time of its fetcher's last one.
	completeAt time.Time
	confirmed  *atomic.Pointer[time.Time]
}

// lastComplete returns when the partition last had everything, or zero.
func (p *progress) lastComplete() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settle()
	return p.completeAt
}

// settle brings completeAt up to date. The caller holds mu.
func (p *progress) settle() {
	if p.confirmed != nil {
		p.completeAt = later(p.completeAt, *p.confirmed.Load())
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// follow notes a response. confirmed is nil if the source has more. It returns the previous state.
func (p *progress) follow(sourceEnd int64, confirmed *atomic.Pointer[time.Time]) (was mirrorstatus.State) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settle()
	was = p.state
	p.state, p.reason, p.sourceEnd, p.confirmed = mirrorstatus.Following, "", sourceEnd, confirmed
	return was
}

// fail notes an error, and reports whether the state has changed.
func (p *progress) fail(err error) (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settle()
	changed = p.state != source.StateOf(err)
	p.state, p.reason, p.confirmed = source.StateOf(err), err.Error(), nil
	return changed
}

func (p *progress) setSourceEnd(offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sourceEnd = offset
}

func (p *progress) miss(offsets int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.missed += offsets
}

func (p *progress) report(now time.Time) mirrorstatus.Partition {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settle()
	lag := now.Sub(later(p.began, p.completeAt))
	if p.confirmed != nil && lag < quietTime {
		lag = 0
	}
	return mirrorstatus.Partition{State: p.state, Reason: p.reason, SourceEnd: p.sourceEnd, Missed: p.missed, LagMS: lag.Milliseconds()}
}
