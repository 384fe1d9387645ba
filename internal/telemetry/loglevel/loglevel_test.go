package loglevel

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

func TestLevels(t *testing.T) {
	var out strings.Builder
	levels := New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
			return slog.Attr{}
		}
		return a
	}}))
	root, a := levels.Logger(Root), levels.Logger("a").With("x", 1)
	expect := func(want, all string) {
		t.Helper()
		for _, l := range []struct {
			name string
			*slog.Logger
		}{{"root", root}, {"a", a}} {
			l.Debug(l.name + "-debug")
			l.Info(l.name + "-info")
			l.Warn(l.name + "-warn")
		}
		got := strings.NewReplacer("msg=", "", " x=1", "", "\n", " ").Replace(out.String())
		out.Reset()
		if strings.TrimSpace(got) != want || fmt.Sprint(levels.All()) != all {
			t.Errorf("logged %q, want %q; levels %v, want %s", got, want, levels.All(), all)
		}
	}
	expect("root-warn a-warn", "[{a WARN} {root WARN}]")
	levels.Set(Root, slog.LevelInfo)
	expect("root-info root-warn a-info a-warn", "[{a INFO} {root INFO}]")
	levels.Set("a", slog.LevelError)
	expect("root-info root-warn", "[{a ERROR} {root INFO}]")
	debug, _ := Parse("DEBUG")
	levels.Set("a", debug)
	expect("root-info root-warn a-debug a-info a-warn", "[{a DEBUG} {root INFO}]")
	levels.Unset("a")
	expect("root-info root-warn a-info a-warn", "[{a INFO} {root INFO}]")
	if levels.Set("b", slog.LevelInfo) || levels.Unset("b") {
		t.Error("there is no logger b")
	}
	if _, ok := Parse("debug"); ok {
		t.Error("debug is accepted")
	}
	if got := New(slog.DiscardHandler).All(); got[0].Level != "OFF" {
		t.Errorf("without a log: %v", got)
	}
}

func TestLogChange(t *testing.T) {
	var out strings.Builder
	levels := New(slog.NewTextHandler(&out, nil))
	levels.Set(Root, slog.LevelError)
	levels.LogChange(Root)
	if want := `level=INFO msg="a log level has changed" logger=root new_level=ERROR`; !strings.Contains(out.String(), want) {
		t.Errorf("logged %q, want %q", out.String(), want)
	}
}
