package cli

import (
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestJSONLog(t *testing.T) {
	var format logFormat
	if err := format.Set("JSON"); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	slog.New(format.handler(&out, slog.LevelInfo)).Info("ready", "took", 19*time.Millisecond, "err", errors.New("a\nb"))
	var got map[string]any
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil {
		t.Fatalf("%q: %v", out.String(), err)
	}
	if got["msg"] != "ready" || got["level"] != "INFO" || got["took"] != "19ms" || got["err"] != "a\nb" {
		t.Errorf("got %v", got)
	}
	if err := format.Set("xml"); err == nil || !strings.Contains(err.Error(), "text and json") {
		t.Errorf("xml: error %v, want one that names text and json", err)
	}
}

// Also the reason why a broker does not start is JSON, because programs read the output.
func TestFailureAsJSON(t *testing.T) {
	var out strings.Builder
	root := Command()
	root.SetArgs([]string{"start", "--log-format", "json", "--override", "listeners=9092"})
	root.SetErr(&out)
	var failure *exitError
	if err := root.Execute(); !errors.As(err, &failure) || failure.code != 1 || failure.err != nil {
		t.Errorf("error %v, want exit code 1 and no more text", err)
	}
	var got map[string]any
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil || got["level"] != "ERROR" || !strings.Contains(got["msg"].(string), "listeners") {
		t.Errorf("output %q, want an error about listeners as JSON", out.String())
	}
}
