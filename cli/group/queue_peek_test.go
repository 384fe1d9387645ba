package group

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/peek"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

func TestJobsFitANarrowTerminal(t *testing.T) {
	now := time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)
	job := func(member string, due time.Duration) peek.Job {
		return peek.Job{
			Topic: "thumbnails", Key: []byte("account-17"), KeySize: 10,
			Job:    sharestatus.Job{Offset: 123456, State: sharestatus.JobUnacknowledged, DueMS: now.Add(due).UnixMilli()},
			Holder: admin.GroupMember{ID: member, Client: "rdkafka", Host: "/127.0.0.1"},
		}
	}
	jobs := []peek.Job{
		job("q7FxyzT0RkqLw1n5cVb2Ag", 45*time.Second),
		job("Zp3abcT0RkqLw1n5cVb2Ag", 299*time.Second),
		job("a", 3*time.Hour),
		job("b", 30*24*time.Hour),
		job("c", -time.Second),
	}
	for _, blocking := range []bool{false, true} {
		var out strings.Builder
		table := output.NewTable(&out)
		table.Width = 80
		table.Plain = true
		if err := printJobs(table, jobs, blocking, now); err != nil {
			t.Fatal(err)
		}
		t.Log("\n" + out.String())
		for _, want := range []string{"123456  unacknowledged", "xyz  in 45s", "abc  in 5m", "in 3h", "in 30d", "  now"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("the table lacks %q", want)
			}
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if utf8.RuneCountInString(line) > table.Width {
				t.Errorf("this line wraps: %s", line)
			}
		}
	}
}

func TestKeysDoNotLookLikePlaceholders(t *testing.T) {
	for key, want := range map[string]string{"-": `"-"`, "?": `"?"`, "": `""`, `""`: `"\"\""`, "a-b": "a-b"} {
		if got := keyText(&peek.Job{Key: []byte(key), KeySize: len(key)}); got != want {
			t.Errorf("the key %q shows as %s, want %s", key, got, want)
		}
	}
}
