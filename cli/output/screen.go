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

// Screen writes to a terminal whose last line may show progress. It erases that line before any other output.
// It can also show a broker's log in a short form.
//
// It is safe for concurrent use.
type Screen struct {
	out   io.Writer
	width func() int // returns the width of the terminal, in characters

	mu     sync.Mutex
	level  slog.Level   // the lowest log level that is shown now
	status string       // the progress text on the last line, or "" if there is none
	attrs  bytes.Buffer // the attributes of the log event that is being written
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
	text = prefixOfWidth(Printable(text), s.width()-1) // a line that wraps could not be erased
	if text != s.status {                              // writing the same text again would flicker
		s.eraseProgress()
		io.WriteString(s.out, text)
		s.status = text
	}
}

// eraseProgress erases the progress line, if there is one. The caller holds mu.
func (s *Screen) eraseProgress() {
	if s.status != "" {
		io.WriteString(s.out, "\r\x1b[K") // go to the start of the line, and erase to its end
	}
	s.status = ""
}

// Print shows a text. It adds no newline.
func (s *Screen) Print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.eraseProgress()
	io.WriteString(s.out, text)
}

// Follow shows the progress of a broker's start until ctx ends. It polls the given function for the text to show.
// A start that takes less than a second shows nothing.
func (s *Screen) Follow(ctx context.Context, starting func() string) {
	defer s.Print("") // erases the line of progress
	const firstWait, interval = time.Second, 200 * time.Millisecond
	wait := firstWait
	for {
		if err := async.Sleep(ctx, wait); err != nil {
			return
		}
		if text := starting(); text != "" {
			s.Progress("starting " + text)
		}
		wait = interval
	}
}

// Handler returns a handler that writes events as "12:01:02 WARN what happened name=value".
func (s *Screen) Handler() slog.Handler {
	// slog's text handler only formats the attributes, into s.attrs. screenHandler.Handle puts the time, the level and the message
	// before them, so the text handler must leave these out.
	dropBuiltIn := func(groups []string, a slog.Attr) slog.Attr {
		isBuiltIn := a.Key == slog.TimeKey || a.Key == slog.LevelKey || a.Key == slog.MessageKey
		if isBuiltIn && len(groups) == 0 {
			return slog.Attr{}
		}
		return a
	}
	attrs := slog.NewTextHandler(&s.attrs, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: dropBuiltIn})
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
