package cli

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

// Also the reason why a broker does not start is JSON, because programs read the output.
func TestFailureAsJSON(t *testing.T) {
	var out strings.Builder
	root := Command()
	root.SetArgs([]string{"start", "--log-format", "json", "--override", "listeners=9092"})
	root.SetErr(&out)
	var failure *exit.Error
	if err := root.Execute(); !errors.As(err, &failure) || failure.Code != 1 || failure.Err != nil {
		t.Errorf("error %v, want exit code 1 and no more text", err)
	}
	var got map[string]any
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil || got["level"] != "ERROR" || !strings.Contains(got["msg"].(string), "listeners") {
		t.Errorf("output %q, want an error about listeners as JSON", out.String())
	}
}
