package reader

import (
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

const (
	// failureLifetime is how long a failure is reported after it has last happened.
	failureLifetime = 3 * time.Minute
	// logInterval is the shortest time between two log lines about the same failure of a partition.
	logInterval = time.Minute
	// maxLines limits the log lines of all partitions together, for each period of loglimit.Window.
	maxLines = 5
)

// failures logs why partitions cannot be read from tiered storage, and remembers the reasons for status reports.
// It is safe for concurrent use.
type failures struct {
	logger *slog.Logger
	lines  loglimit.Limit

	mu       sync.Mutex
	current  map[remote.Partition]*failure
	prunedAt time.Time // when the expired failures were last removed from current
}

// failure is the latest failed read of a partition.
type failure struct {
	tierstatus.Failure
	offset       int64     // the offset that could not be read
	at, loggedAt time.Time // when the failure last happened, and when it was last logged
}

// expired reports whether there is no failure to report: f is nil or too old.
func (f *failure) expired() bool { return f == nil || time.Since(f.at) >= failureLifetime }

func newFailures(logger *slog.Logger) *failures {
	return &failures{logger: logger, lines: loglimit.Limit{Max: maxLines}, current: map[remote.Partition]*failure{}}
}

// causeOf classifies an error for the status report: the list of remote segments cannot be read, that list has no segment for
// the offset, or reading an object has failed.
func causeOf(err error) string {
	switch {
	case errors.Is(err, errCatalog):
		return tierstatus.Metadata
	case errors.Is(err, errNoSegment):
		return tierstatus.Missing
	}
	return objects.Cause(err)
}

func (fs *failures) add(p remote.Partition, offset int64, err error) {
	mustLog := fs.remember(p, offset, err)
	if mustLog {
		fs.logger.Warn("cannot read from tiered storage; consumers wait and try again",
			"partition", p.TopicPartition.String(), "offset", offset, "cause", causeOf(err), "err", err)
	}
}

// remember stores a failure, and reports whether to log it.
func (fs *failures) remember(p remote.Partition, offset int64, err error) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	now := time.Now()
	cause := causeOf(err)
	if now.Sub(fs.prunedAt) >= failureLifetime {
		maps.DeleteFunc(fs.current, func(_ remote.Partition, f *failure) bool { return f.expired() })
		fs.prunedAt = now
	}
	f := fs.current[p]
	if f.expired() {
		f = &failure{Failure: tierstatus.Failure{Operation: tierstatus.Read, SinceMS: now.UnixMilli()}}
		fs.current[p] = f
	}
	mustLog := false
	if cause != f.Cause || now.Sub(f.loggedAt) >= logInterval {
		mustLog = fs.lines.Allow()
	}
	if mustLog {
		f.loggedAt = now
	}
	f.Cause = cause
	f.Error = err.Error()
	f.offset = offset
	f.at = now
	return mustLog
}

// succeeded ends a partition's failure after a successful read of the offsets first to last. If the cause was a damaged or
// missing object, a read of other objects proves nothing. Then only a read that includes the failed offset ends the failure.
func (fs *failures) succeeded(p remote.Partition, first, last int64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.current[p]
	if f == nil {
		return
	}
	badObject := f.Cause == tierstatus.Damaged || f.Cause == tierstatus.Missing
	includesOffset := first <= f.offset && f.offset <= last
	if !badObject || includesOffset {
		delete(fs.current, p)
	}
}

// of returns a copy of a partition's current failure, or nil. A failure below logStart no longer matters, because that record
// has been deleted.
func (fs *failures) of(p remote.Partition, logStart int64) *tierstatus.Failure {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if f := fs.current[p]; !f.expired() && f.offset >= logStart {
		return new(f.Failure)
	}
	return nil
}
