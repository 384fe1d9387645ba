package output

import (
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
)

// Chinese characters and emoji take two columns of a terminal, and combining marks take none.
func TestTableWithWideCharacters(t *testing.T) {
	t.Setenv("TERM", "dumb")
	var out strings.Builder
	table := NewTable(&out, "GROUP", "STATE")
	table.Width = 17
	for _, name := range []string{"订单", "e\u0301", "👩‍👩‍👧", "一二三四五六七八"} {
		table.Add(name, "Empty")
	}
	if err := table.Print(); err != nil {
		t.Fatal(err)
	}
	want := "GROUP       STATE\n" +
		"订单        Empty\n" +
		"e\u0301           Empty\n" +
		"👩‍👩‍👧          Empty\n" +
		"一二…七八   Empty\n"
	if got := out.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"plain é 中 👩‍👩‍👧 a\u00a0b": "plain é 中 👩‍👩‍👧 a\u00a0b",
		"\x1b[31mred\x07":          `\x1b[31mred\x07`,
		"a\tb\r\nc\x00":            `a\tb\r\nc\x00`,
		"\u009b31m\x7f":            `\u009b31m\x7f`,
		"abc\u202egnp.exe":         `abc\u202egnp.exe`,
		"\xff\xfeé":                `\xff\xfeé`,
		"\U000e0041":               `\U000e0041`,
	} {
		if got := Printable(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// On a terminal a table fits the width, and numbers are not cut.
func TestTableOnATerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	var out strings.Builder
	table := NewTable(&out, "GROUP", "OFFSET", "MEMBER")
	table.Width = 50
	offset := int64(123456789)
	table.Add("billing", &offset, "consumer-1-01234567-89ab-cdef-0123-456789abcdef")
	table.Add("a", (*int64)(nil), "x\x1b")
	if err := table.Print(); err != nil {
		t.Fatal(err)
	}
	want := "\x1b[1mGROUP       OFFSET  MEMBER\x1b[0m\n" +
		"billing  123456789  consumer-1-0123…3-456789abcdef\n" +
		"a" + strings.Repeat(" ", 16) + `-  x\x1b` + "\n"
	if got := out.String(); got != want {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}
}

func TestScreen(t *testing.T) {
	var out strings.Builder
	s := &Screen{out: &out, level: slog.LevelWarn, width: func() int { return 20 }}
	log := slog.New(s.Handler())
	log.Info("hidden while the broker starts")
	s.Progress("starting logs: 10 of 10000 are open")
	s.Progress("starting logs")
	s.Progress("starting logs")
	log.With("topic", "a b").Warn("odd \x1b[2J", "err", errors.New("x\ny"))
	s.Print("ready\n")
	s.ShowLog(slog.LevelInfo)
	log.WithGroup("g").Info("stopping", "n", 1)
	log.Debug("hidden")
	got := regexp.MustCompile(`\d\d:\d\d:\d\d`).ReplaceAllString(out.String(), "TIME")
	want := "starting logs: 10 o\r\x1b[Kstarting logs\r\x1b[K" +
		"TIME WARN odd \\x1b[2J topic=\"a b\" err=\"x\\ny\"\n" +
		"ready\n" +
		"TIME stopping g.n=1\n"
	if got != want {
		t.Errorf("got\n%q, want\n%q", got, want)
	}
}
