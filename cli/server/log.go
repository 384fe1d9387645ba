package server

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// logFormat is the value of the flag --log-format.
type logFormat string

const (
	textLog logFormat = "text"
	jsonLog logFormat = "json"
)

func (f *logFormat) String() string { return string(*f) }
func (*logFormat) Type() string     { return "format" }

// Set accepts other letter cases, too.
func (f *logFormat) Set(value string) error {
	switch format := logFormat(strings.ToLower(value)); format {
	case textLog, jsonLog:
		*f = format
		return nil
	}
	return fmt.Errorf("%q is not accepted; text and json are", value)
}

// handler returns a handler that writes one line for each event.
func (f logFormat) handler(out io.Writer, level slog.Level) slog.Handler {
	options := &slog.HandlerOptions{Level: level}
	if f != jsonLog {
		return slog.NewTextHandler(out, options)
	}
	// Durations look like those in the text, such as 19ms. By default they are numbers without a unit.
	options.ReplaceAttr = func(_ []string, a slog.Attr) slog.Attr {
		if a.Value.Kind() == slog.KindDuration {
			a.Value = slog.StringValue(a.Value.Duration().String())
		}
		return a
	}
	return slog.NewJSONHandler(out, options)
}
