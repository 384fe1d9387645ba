package timetext

import (
	"testing"
	"time"
)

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
		got, err := ParseTimeOrAgo(text, now)
		if err != nil || got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("%q: %v, %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "yesterday", "-5", "-5m", "2026-13-01", "P", "PT", "99999999999d", "9999999999999h"} {
		if got, err := ParseTimeOrAgo(text, now); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}
