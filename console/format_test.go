package console

import (
	"bytes"
	"testing"
	"time"
)

func TestNumbers(t *testing.T) {
	for want, got := range map[string]string{
		"0":            formatCount(0),
		"999":          formatCount(int32(999)),
		"1,000":        formatCount(int64(1000)),
		"12,345,678":   formatCount(12345678),
		"−1,234":       formatCount(-1234),
		"–":            formatCount(unknown),
		"1023\u00a0B":  formatBytes(1023),
		"1.0\u00a0KiB": formatBytes(1024),
		"1.5\u00a0GiB": formatBytes(3 << 29),
		"150\u00a0MiB": formatBytes(150 << 20),
		"1.0\u00a0GiB": formatBytes(1<<30 - 1),
		"8.0\u00a0EiB": formatBytes(1<<63 - 1),
		"50\u00a0%":    formatPercent(1, 2),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestHints(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"retention.ms", "604800000", "7\u00a0days"},
		{"segment.ms", "5400000", "1\u00a0h 30\u00a0min"},
		{"retention.ms", "-1", "no limit"},
		{"retention.bytes", "-1", "no limit"},
		{"flush.ms", "9223372036854775807", "no limit"},
		{"log.roll.hours", "168", "7\u00a0days"},
		{"segment.bytes", "1073741824", "1.0\u00a0GiB"},
		{"log.cleaner.dedupe.buffer.size", "134217728", "128\u00a0MiB"},
		{"group.max.size", "2147483647", ""},
		{"fetch.wait.ms", "500", ""},
		{"min.insync.replicas", "1", ""},
		{"cleanup.policy", "delete", ""},
		{"", "5", ""},
	} {
		if got := hint(c.name, c.value); got != c.want {
			t.Errorf("%s=%s: %q, want %q", c.name, c.value, got, c.want)
		}
	}
	if got := formatDuration(25*time.Hour + time.Second); got != "1\u00a0day 1\u00a0h" {
		t.Error(got)
	}
}

// Characters that hide or reorder text are visible in the text of a page. Tags and usual text stay as
// they are.
func TestVisible(t *testing.T) {
	for in, want := range map[string]string{
		"<a title=\"x\u202ey\">a\u202eb</a>":        "<a title=\"x\u202ey\">a\\u202eb</a>",
		"a\x1b[31mred\x00\x7f\u0085":                `a\u001b[31mred\u0000\u007f\u0085`,
		"two\nlines\tand a tab":                     "two\nlines\tand a tab",
		"שלום 日本 é \U0001f468\u200d\U0001f469 \xff": "שלום 日本 é \U0001f468\u200d\U0001f469 \xff",
		"\u200b\u2066\ufeff":                        `\u200b\u2066\ufeff`,
		"":                                          "",
	} {
		var out bytes.Buffer
		if err := writeVisible(&out, []byte(in)); err != nil || out.String() != want {
			t.Errorf("%q became %q, %v; want %q", in, out.String(), err, want)
		}
	}
}
