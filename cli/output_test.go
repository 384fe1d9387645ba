package cli

import (
	"strings"
	"testing"
	"time"
)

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
		if got := printable(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// On a terminal a table fits the width, and numbers are not cut.
func TestTableOnATerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	var out strings.Builder
	table := newTable(&out, "GROUP", "OFFSET", "MEMBER")
	table.width = 50
	offset := int64(123456789)
	table.add("billing", &offset, "consumer-1-01234567-89ab-cdef-0123-456789abcdef")
	table.add("a", (*int64)(nil), "x\x1b")
	if err := table.print(); err != nil {
		t.Fatal(err)
	}
	want := "\x1b[1mGROUP       OFFSET  MEMBER\x1b[0m\n" +
		"billing  123456789  consumer-1-0123…3-456789abcdef\n" +
		"a" + strings.Repeat(" ", 16) + `-  x\x1b` + "\n"
	if got := out.String(); got != want {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}
}

func TestTimes(t *testing.T) {
	now := time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"2026-12-20T10:00:00+02:00": "2026-12-20T08:00:00Z",
		"2026-12-20T10:00:00+0100":  "2026-12-20T09:00:00Z",
		"2026-12-20 10:00:00.5+01":  "2026-12-20T09:00:00.5Z",
		"2026-12-20 10:00:00 -0130": "2026-12-20T11:30:00Z",
		"2026-12-20 10:00+01:00":    "2026-12-20T09:00:00Z",
		"2026-12-20T10:00Z":         "2026-12-20T10:00:00Z",
		"2026-12-20T10:00:00.5":     "2026-12-20T10:00:00.5Z",
		"2026-12-20 10:00":          "2026-12-20T10:00:00Z",
		"2026-12-20":                "2026-12-20T00:00:00Z",
		"0":                         "1970-01-01T00:00:00Z",
		"90m":                       "2026-12-20T10:30:00Z",
		"1d12h":                     "2026-12-19T00:00:00Z",
		"PT1H30M":                   "2026-12-20T10:30:00Z",
		"P1DT1S":                    "2026-12-19T11:59:59Z",
	} {
		got, err := parseTime(text, now)
		if err != nil || got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("%q: %v, %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "yesterday", "-5", "-5m", "2026-13-01", "P", "PT", "99999999999d", "9999999999999h"} {
		if got, err := parseTime(text, now); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}

func TestEmptyAndHugeTimes(t *testing.T) {
	useBroker(t)
	mustRun(t, "topic", "create", "orders")
	mustRun(t, "relay", "create", "timers", "--route", "orders=#")
	expect(t, "", "a\n", "produce", "orders")
	for _, flag := range []string{"--since", "--until", "--offset"} {
		want := result{"a\n", "warning: " + flag + " is empty, so it has no effect.\n", 0}
		if got := run(t, "", "consume", "orders", "--exit", flag+"="); got != want {
			t.Errorf("consume with an empty %s: %+v, want %+v", flag, got, want)
		}
		refused(t, exitUsage, "a group goes on where it stopped", "consume", "orders", "--group", "g", flag+"=")
	}
	for _, span := range []string{"36500d", "P36500D", "876000h", "9999999999999h", "1d9999999999999h"} {
		refused(t, exitUsage, "is too long", "produce", "timers", "--delay", span)
	}
	refused(t, exitUsage, "is too long", "consume", "orders", "--since", "36500d")
	refused(t, exitFailed, " years", "produce", "timers", "--at", "9999-01-01")
	if got := formatMS(1<<63 - 1); got != "292471208 years" {
		t.Errorf("the longest span is %s", got)
	}
}

func TestConfigFlags(t *testing.T) {
	got, err := parseConfigs("config", []string{"a.b=1,c=[x,y], d=e=f", "g=1,2"})
	want := []property{{"a.b", "1"}, {"c", "x,y"}, {"d", "e=f"}, {"g", "1,2"}}
	if err != nil || len(got) != len(want) {
		t.Fatalf("got %q, %v", got, err)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
	for _, wrong := range []string{"a", "=1", "a=1,a=2"} {
		if got, err := parseConfigs("config", []string{wrong}); err == nil {
			t.Errorf("%q is accepted as %q", wrong, got)
		}
	}
}
