package audit

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

// file appends lines to a file. If the file is renamed or deleted, the next line goes to a new one,
// so that logs can be rotated without a signal.
//
// A goroutine writes the lines, so requests do not wait for the disk. The file is "unusable" while it is full or cannot be written. The
// broker deletes no old lines to make room, because a client could otherwise erase its own lines with a flood.
type file struct {
	path     string
	maxBytes int64 // the size at which the file is full; 0 means no limit
	log      *slog.Logger
	failures loglimit.Limit
	unusable atomic.Bool
	running  async.Group

	mu      sync.Mutex
	queued  []byte // the lines that wait for the disk
	dropped int    // lines for which the queue had no room
	wake    chan struct{}
}

// A line is dropped if this many bytes wait for the disk. The limit for decisions is lower, so that they leave room for changes.
const (
	maxQueuedForDecisions = 1 << 20
	maxQueuedForChanges   = maxQueuedForDecisions + changeBurst
)

const recheckEvery = time.Second

// openFile starts the goroutine. If the file cannot be opened, that is an error only if mustOpen is set.
func openFile(path string, maxBytes int64, mustOpen bool, log *slog.Logger) (*file, error) {
	open, err := appendTo(path)
	if err != nil && mustOpen {
		return nil, err
	}
	f := &file{path: path, maxBytes: maxBytes, log: log, wake: make(chan struct{}, 1)}
	open = f.write(open, nil)
	f.running.Go(func(ctx context.Context) { f.run(ctx, open) })
	return f, nil
}

func appendTo(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
	if err != nil {
		return nil, fmt.Errorf("gracchus.audit.log.file cannot be opened: %w", err)
	}
	return f, nil
}

type queueWriter struct {
	file      *file
	maxQueued int
}

// Write queues one line, or drops it if the queue is full. It never waits for the disk, and never fails.
func (w queueWriter) Write(line []byte) (int, error) {
	f := w.file
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.queued) >= w.maxQueued {
		f.dropped++
		return len(line), nil
	}
	f.queued = append(f.queued, line...)
	select {
	case f.wake <- struct{}{}:
	default:
	}
	return len(line), nil
}

// takeQueued empties the queue. If lines were dropped, the result ends with a line that counts them.
func (f *file) takeQueued() []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	lines := bytes.NewBuffer(f.queued)
	if f.dropped > 0 {
		slog.New(slog.NewTextHandler(lines, nil)).Warn("lines are missing", "lines", f.dropped, "reason", "the disk is too slow")
	}
	f.queued = nil
	f.dropped = 0
	return lines.Bytes()
}

// run writes lines until ctx has ended and none is left.
func (f *file) run(ctx context.Context, open *os.File) {
	for isLast := false; !isLast; {
		var recheck <-chan time.Time
		if f.unusable.Load() {
			recheck = time.After(recheckEvery)
		}
		select {
		case <-f.wake:
		case <-recheck:
		case <-ctx.Done():
			isLast = true
		}
		open = f.write(open, f.takeQueued())
	}
	if open != nil {
		open.Close()
	}
}

// write appends lines to the file at f.path, and notes whether the file is usable afterwards. open is the file of the previous
// call, or nil. If that file has been renamed or deleted, write opens a new one. It returns the file for the next call, or nil if
// none could be opened.
func (f *file) write(open *os.File, lines []byte) *os.File {
	var err error
	if open != nil && !isAt(open, f.path) {
		open.Close()
		open = nil
	}
	if open == nil {
		open, err = appendTo(f.path)
	}
	written := 0
	if err == nil {
		written, err = open.Write(lines)
	}
	if err == nil {
		err = f.checkSize(open)
	}
	f.rescue(lines[written:])
	wasUnusable := f.unusable.Swap(err != nil)
	if err != nil && !wasUnusable && f.failures.Allow() {
		f.log.Error("the audit file cannot take more lines, so they go to this log", "err", err)
	}
	return open
}

// rescue writes lines that the file has not taken to the broker's log.
func (f *file) rescue(lines []byte) {
	for line := range bytes.Lines(lines) {
		f.log.Warn("a line is missing in the audit file", "line", string(bytes.TrimSpace(line)))
	}
}

func (f *file) checkSize(open *os.File) error {
	info, err := open.Stat()
	if err != nil {
		return err
	}
	if info.Size() >= cmp.Or(f.maxBytes, math.MaxInt64) {
		return fmt.Errorf("%s has reached gracchus.audit.log.max.bytes=%d; rename it, and the broker begins a new file", f.path, f.maxBytes)
	}
	return nil
}

func isAt(open *os.File, path string) bool {
	now, err := os.Stat(path)
	if err != nil {
		return false
	}
	was, err := open.Stat()
	return err == nil && os.SameFile(was, now)
}
