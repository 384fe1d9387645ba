package output

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

const (
	// progressPatience is how long work may take before a terminal shows its progress.
	progressPatience = time.Second
	redrawInterval   = 200 * time.Millisecond
	// ProgressLineInterval is the time between two lines of progress in a pipe or a file.
	ProgressLineInterval = 10 * time.Second
)

// ShowProgress returns a context whose progress reports (see package progress) appear on out, which is the standard error.
// A terminal gets one line that is updated. A pipe or a file gets a line at intervals. Quick work shows nothing.
//
// erase removes the line of progress. Call it before other output, and at the end. A report after that appears again.
func ShowProgress(ctx context.Context, out io.Writer) (_ context.Context, erase func()) {
	screen := NewScreen(out, slog.LevelInfo)
	v := &progressView{screen: screen, draw: screen.Progress, first: progressPatience, interval: redrawInterval}
	if !IsTerminal(out) {
		v.draw = func(text string) { screen.Print(Printable(text) + "\n") }
		v.first = ProgressLineInterval
		v.interval = ProgressLineInterval
	}
	v.wait = v.first
	return progress.Listen(ctx, v.report), v.erase
}

// progressView limits how often progress is drawn. A report starts a timer, unless one runs already. When the timer fires,
// show draws the latest report.
type progressView struct {
	screen          *Screen
	draw            func(text string)
	first, interval time.Duration // the wait before the first report is drawn, and between later ones

	mu     sync.Mutex
	latest progress.Step
	wait   time.Duration // the duration of the next timer: first, or interval once a report is drawn
	timer  *time.Timer   // nil if no report waits to be drawn
}

func (v *progressView) report(s progress.Step) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.latest = s
	if v.timer == nil {
		v.timer = time.AfterFunc(v.wait, v.show)
	}
}

func (v *progressView) show() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.timer != nil { // it is nil if erase ran after the timer had fired
		v.draw(v.latest.String())
		v.timer = nil
		v.wait = v.interval
	}
}

func (v *progressView) erase() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.timer != nil {
		v.timer.Stop()
	}
	v.timer = nil
	v.wait = v.first
	v.screen.Print("") // erases the line of progress
}
