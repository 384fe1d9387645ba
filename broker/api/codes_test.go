package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

func TestCodes(t *testing.T) {
	var logs logBuffer
	c := errorCodes{log: slog.New(slog.NewTextHandler(&logs, nil))}
	for _, tt := range []struct {
		err     error
		code    int16
		message string // "" means no message
		logged  bool
	}{
		{nil, 0, "", false},
		{kerr.InvalidTopicException, 17, "", false},
		{fmt.Errorf("topic x: %w", kerr.InvalidTopicException), 17, "topic x", false},
		{fmt.Errorf("a: %w", fmt.Errorf("b: %w", kerr.UnknownTopicOrPartition)), 3, "a: b", false},
		{apierror.New(kerr.InvalidConfig, "as it is"), 40, "as it is", false},
		{fmt.Errorf("waiting: %w", context.DeadlineExceeded), 7, "", false},
		{context.Canceled, 8, "", false},
		{errors.New("disk on fire"), -1, "", true},
	} {
		code, message := c.withMessage(tt.err)
		text := ""
		if message != nil {
			text = *message
		}
		if code != tt.code || text != tt.message {
			t.Errorf("%v: code %d, text %q; want %d, %q", tt.err, code, text, tt.code, tt.message)
		}
		if tt.logged != strings.Contains(logs.String(), "on fire") {
			t.Errorf("%v: log %q; want the error in it: %v", tt.err, logs.String(), tt.logged)
		}
	}
}

// Older versions get an error code that they know.
func TestOffsetNotAvailableBeforeVersion5(t *testing.T) {
	h := replicaHandlers{}
	for version, want := range map[int16]int16{4: kerr.LeaderNotAvailable.Code, 5: kerr.OffsetNotAvailable.Code} {
		if got := h.listOffsetsCode(version, fmt.Errorf("t-0: %w", kerr.OffsetNotAvailable)); got != want {
			t.Errorf("v%d: %d, want %d", version, got, want)
		}
	}
}

func TestMessageWithTheLongestNameFitsAString(t *testing.T) {
	got := *message(invalidRequest("The name %s is not valid.", strings.Repeat("n", math.MaxInt16)))
	if len(got) > math.MaxInt16 {
		t.Errorf("the message has %d bytes", len(got))
	}
	if !strings.HasPrefix(got, "The name nnn") {
		t.Errorf("the message begins with %.20q", got)
	}
}
