package tiering

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/tiering/catalog"
)

// logInterval is the shortest time between two log lines about the same failure.
const logInterval = time.Minute

// failureMessages has the log message for each operation of tiered storage that can fail.
var failureMessages = map[string]string{
	tierstatus.Load: "cannot load the list of remote segments; it will be tried again",
	tierstatus.Continue: "the leader has no log of a tiered partition, and cannot find the end of its remote records; " +
		"producers and consumers wait, and it will be tried again",
	tierstatus.Upload: "cannot copy to tiered storage; the segments stay on the disk, and it will be tried again",
	tierstatus.Delete: "cannot delete remote segments; it will be tried again",
}

// causeOf returns the category of an error, for the status and the log: the topic with the metadata of remote segments is
// unavailable, the local disk has failed, a remote segment is missing, or else a cause in the object store.
func causeOf(err error) string {
	switch {
	case errors.Is(err, catalog.ErrUnavailable):
		return tierstatus.Metadata
	case errors.Is(err, errLocalLog):
		return tierstatus.Disk
	case errors.Is(err, errNoCompleteSegment):
		return tierstatus.Missing
	}
	return objects.Cause(err)
}

// warnings limits the log lines about the failures of all partitions together, because an outage of the store hits them all.
type warnings struct {
	logger *slog.Logger
	limit  loglimit.Limit
}

func newWarnings(logger *slog.Logger) *warnings {
	const linesPerWindow = 10 // see loglimit.Window
	return &warnings{logger: logger, limit: loglimit.Limit{Max: linesPerWindow}}
}

// failures logs and remembers which operations fail for one partition or topic. It is safe for concurrent use.
type failures struct {
	warnings *warnings
	subject  slog.Attr // names the partition or the topic in log lines

	mu      sync.Mutex
	current map[string]*failure // by operation
}

type failure struct {
	tierstatus.Failure
	loggedAt time.Time // zero if this cause has not been logged yet
}

func (fs *failures) init(w *warnings, subject slog.Attr) {
	fs.warnings = w
	fs.subject = subject
	fs.current = map[string]*failure{}
}

// set records the result of an operation. A failure is logged when it begins or its cause changes, and then once in each
// logInterval, as far as the limit in fs.warnings allows. A nil err ends the failure. The end is logged only if the failure was logged.
func (fs *failures) set(operation string, err error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.current[operation]
	w := fs.warnings
	if err == nil {
		delete(fs.current, operation)
		if f != nil && !f.loggedAt.IsZero() {
			w.logger.Info("tiered storage works again", fs.subject, "operation", operation)
		}
		return
	}
	if f == nil {
		f = &failure{Failure: tierstatus.Failure{Operation: operation, SinceMS: time.Now().UnixMilli()}}
		fs.current[operation] = f
	}
	if cause := causeOf(err); cause != f.Cause {
		f.Cause = cause
		f.loggedAt = time.Time{}
	}
	f.Error = err.Error()
	if time.Since(f.loggedAt) < logInterval {
		return
	}
	if w.limit.Allow() {
		f.loggedAt = time.Now()
		w.logger.Warn(failureMessages[operation], fs.subject, "cause", f.Cause, "err", err)
	}
}

func (fs *failures) any() bool { return len(fs.list()) > 0 }

func (fs *failures) list() (list []tierstatus.Failure) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, f := range fs.current {
		list = append(list, f.Failure)
	}
	slices.SortFunc(list, func(a, b tierstatus.Failure) int { return cmp.Compare(a.Operation, b.Operation) })
	return list
}
