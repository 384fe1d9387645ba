package output

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Screen shows what a broker does to a person at a terminal. While the broker starts, that is its
// progress and what is wrong. Then it is a summary, and the log in a short form.
//
// It is safe for concurrent use.
type Screen struct {
	out   io.Writer
	width func() int // of the terminal, in characters

	mu     sync.Mutex
	level  slog.Level   // the lowest that is shown now
	status string       // the progress that the current line shows, "" if it is another line
	attrs  bytes.Buffer // of the event that is being written
}

// NewScreen returns a screen that shows the events of this level and above.
func NewScreen(out io.Writer, level slog.Level) *Screen {
	return &Screen{out: out, level: level, width: func() int { return terminalWidth(out) }}
}

// ShowLog sets the lowest level of events that are shown.
func (s *Screen) ShowLog(level slog.Level) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.level = level
}

// Progress shows a text until something else is written.
func (s *Screen) Progress(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text = prefixOfWidth(Printable(text), s.width()-1) // a longer line could not be erased
	if text != s.status {                              // otherwise it would flicker
		s.eraseProgress()
		io.WriteString(s.out, text)
		s.status = text
	}
}

// eraseProgress begins the line again. The caller holds mu.
func (s *Screen) eraseProgress() {
	if s.status != "" {
		io.WriteString(s.out, "\r\x1b[K")
	}
	s.status = ""
}

// Print shows a text that has its own line ends.
func (s *Screen) Print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.eraseProgress()
	io.WriteString(s.out, text)
}

// Follow shows what starting returns, until ctx ends. A quick start shows nothing.
func (s *Screen) Follow(ctx context.Context, starting func() string) {
	defer s.Print("")
	const patience, interval = time.Second, 200 * time.Millisecond
	for wait := patience; async.Sleep(ctx, wait) == nil; wait = interval {
		if text := starting(); text != "" {
			s.Progress("starting " + text)
		}
	}
}

// Handler returns a handler that writes events as "12:01:02 WARN what happened name=value".
func (s *Screen) Handler() slog.Handler {
	attrs := slog.NewTextHandler(&s.attrs, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
		if len(groups) == 0 && (a.Key == slog.TimeKey || a.Key == slog.LevelKey || a.Key == slog.MessageKey) {
			return slog.Attr{}
		}
		return a
	}})
	return screenHandler{s, attrs}
}

type screenHandler struct {
	screen *Screen
	attrs  slog.Handler // writes the attributes to screen.attrs
}

func (h screenHandler) Enabled(_ context.Context, level slog.Level) bool {
	h.screen.mu.Lock()
	defer h.screen.mu.Unlock()
	return level >= h.screen.level
}

func (h screenHandler) Handle(ctx context.Context, r slog.Record) error {
	s := h.screen
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attrs.Reset()
	if err := h.attrs.Handle(ctx, r); err != nil {
		return err
	}
	line := r.Time.Format(time.TimeOnly) + " "
	if r.Level != slog.LevelInfo {
		line += r.Level.String() + " "
	}
	line = strings.TrimSpace(line + Printable(r.Message) + " " + strings.TrimSpace(s.attrs.String()))
	s.eraseProgress()
	_, err := io.WriteString(s.out, line+"\n")
	return err
}

func (h screenHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return screenHandler{h.screen, h.attrs.WithAttrs(attrs)}
}

func (h screenHandler) WithGroup(name string) slog.Handler {
	return screenHandler{h.screen, h.attrs.WithGroup(name)}
}
