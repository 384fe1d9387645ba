package openfiles

import (
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// These are the figures of docs/reference/limits.md.
func TestBudget(t *testing.T) {
	for _, c := range []struct{ limit, heapMiB, configured, files, connections int }{
		{1024, 768, 0, 512, 640},
		{20_000, 768, 0, 10_000, 17_720},
		{20_000, 768, 300, 300, 17_720},
		{524_288, 768, 0, 100_000, 490_521},
		{524_288, 3072, 0, 262_144, 488_217},
	} {
		b := Budget(c.limit, c.configured, sizing.Of(int64(c.heapMiB)<<20, 2))
		cache, connections := commitlog.NewSharedFileCache(b), 0
		for cache.Borrow() {
			connections++
		}
		if b.MaxFiles != c.files || connections != c.connections {
			t.Errorf("limit %d: %d files or %d connections, want %d or %d", c.limit, b.MaxFiles, connections, c.files, c.connections)
		}
	}
}

func TestLogIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		logger := slog.New(LimitLog(slog.NewTextHandler(&out, nil)))
		for i := range 100 {
			logger.With("partition", i).Error("flush failed", "err", fmt.Errorf("sync: %w", &fs.PathError{Op: "open", Err: syscall.EMFILE}))
			logger.WithGroup("g").Warn("cannot accept a connection", "err", syscall.ENFILE)
			logger.Warn("another line", "client", "too many open files", "err", syscall.EIO)
		}
		if lines, others := strings.Count(out.String(), "\n"), strings.Count(out.String(), "another line"); lines != 101 || others != 100 {
			t.Errorf("%d lines were logged, %d of them about something else; want 101 and 100", lines, others)
		}
		out.Reset()
		time.Sleep(loglimit.Window)
		logger.Error("flush failed", "err", syscall.EMFILE)
		if got := out.String(); !strings.Contains(got, "suppressed=199") || !strings.Contains(got, "ulimit -n") {
			t.Errorf("the next line is %q, want the number of suppressed lines and advice", got)
		}
	})
}
