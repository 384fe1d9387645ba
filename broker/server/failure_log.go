package server

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/internal/text"
)

const (
	// maxRepeatedLines is how many equal failures of a client are logged. After that, the
	// failures are only counted.
	maxRepeatedLines = 5
	// summaryInterval is how often the number of counted failures is logged. A client that has not failed for a whole interval
	// gets full lines again.
	summaryInterval = 10 * time.Minute
	// maxFailureKinds bounds how many kinds of failures are counted.
	maxFailureKinds = 1000
	// maxLoggedName is how many bytes of a name from a client appear in the log.
	maxLoggedName = 100
	// maxLoggedReason is how many characters of a reason appear in the log. A reason can quote what the client has
	// sent, such as a principal of half a megabyte.
	maxLoggedReason = 500
)

// failure says why a connection was refused, or closed because of what its client did.
type failure struct {
	what, host, listener string // the message of the log line, the client's host, and the listener's name
	mechanism, user      string // "" if there are none
	reason               string
}

// failureLog logs failures, and summarises those that repeat. Clients can cause failures as often as they like, and some
// try again every second for ever. It is safe for concurrent use.
type failureLog struct {
	log   *slog.Logger
	limit loglimit.Limit // limits the log lines for all clients together

	mu     sync.Mutex
	byKind map[failure]*kindCounter // the key is a failure without the digits in its reason
}

// kindCounter counts one kind of failure: those that are equal except for the digits in their reasons.
type kindCounter struct {
	last   failure
	lines  int       // how many of them got a log line
	more   int       // failures that are not in the log yet
	logged time.Time // when the last line was logged
}

func newFailureLog(log *slog.Logger) *failureLog {
	return &failureLog{log: log, byKind: map[failure]*kindCounter{}}
}

// add logs or counts a failure of the client at an address. details are more attributes for the log.
func (l *failureLog) add(address string, f failure, details ...any) {
	f.mechanism = shortened(f.mechanism)
	f.user = shortened(f.user)
	f.reason = fmt.Sprintf("%.*s", maxLoggedReason, f.reason)
	if needsLine := l.count(&f); needsLine && l.limit.Allow() {
		l.log.Warn(f.what, append(f.attributes(address), details...)...)
	}
}

// count counts a failure, and reports whether it needs its own log line, which the first maxRepeatedLines failures of a kind do.
func (l *failureLog) count(f *failure) (needsLine bool) {
	kind := *f
	kind.reason = strings.Map(func(r rune) rune { // sizes and times differ from one attempt to the next
		if unicode.IsDigit(r) {
			return -1 // drops the character
		}
		return r
	}, f.reason)
	l.mu.Lock()
	defer l.mu.Unlock()
	counter := l.byKind[kind]
	if counter == nil {
		if len(l.byKind) >= maxFailureKinds { // no room to count it, so only l.limit restricts its lines
			return true
		}
		counter = &kindCounter{}
		l.byKind[kind] = counter
	}
	counter.last = *f
	if counter.lines < maxRepeatedLines {
		counter.lines++
		counter.logged = time.Now()
		return true
	}
	counter.more++
	return false
}

func (l *failureLog) logDueCounts() { l.logCounts(summaryInterval) }

// logAllCounts is for a server that stops, and cannot wait until the summaries are due.
func (l *failureLog) logAllCounts() { l.logCounts(0) }

// logCounts logs a summary for each kind of failure whose last line is at least minAge old. It forgets a kind
// that has not recurred.
func (l *failureLog) logCounts(minAge time.Duration) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for kind, counter := range l.byKind {
		if minAge > 0 && now.Sub(counter.logged) < minAge {
			continue
		}
		if counter.more == 0 {
			delete(l.byKind, kind)
			continue
		}
		if l.limit.Allow() {
			f := &counter.last
			l.log.Warn(f.what+" again", append(f.attributes(f.host), "times", counter.more)...)
		}
		counter.more = 0
		counter.logged = now
	}
	if n := l.limit.Suppressed(); n > 0 {
		l.log.Warn("further connections were refused or closed, which are not logged one by one", "number", n)
	}
}

func (f *failure) attributes(client string) []any {
	all := []any{"client", client, "listener", f.listener}
	if f.mechanism != "" {
		all = append(all, "mechanism", f.mechanism)
	}
	if f.user != "" {
		all = append(all, "user", f.user)
	}
	return append(all, "reason", f.reason)
}

func shortened(name string) string { return text.Truncate(name, maxLoggedName) }

// stackOf returns the stack as an attribute for the log if the error is a panic.
func stackOf(err error) []any {
	if crash, ok := errors.AsType[*panicError](err); ok {
		return []any{"stack", string(crash.stack)}
	}
	return nil
}

// logFailure logs why the connection is closed.
func (c *conn) logFailure(what, reason string, details ...any) {
	c.srv.failureLog.add(c.net.RemoteAddr().String(), failure{
		what:     what,
		host:     c.peer.host,
		listener: c.listener.Name,
		reason:   reason,
	}, details...)
}
