package console

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestActionThatPanicsHasFailed(t *testing.T) {
	var log strings.Builder
	connect := func(context.Context, string, string, ...kgo.Opt) (*kgo.Client, error) { return kgo.NewClient() } // it sends nothing
	a := newActions(Config{Connect: connect, Logger: slog.New(slog.NewTextHandler(&log, nil))}, nil)
	defer a.close()
	r := &request{Request: httptest.NewRequest(http.MethodPost, createPath, nil), response: httptest.NewRecorder(), session: &session{}, actions: a}
	err := a.perform(r, &change{action: "create-topic", do: func(*request) (outcome, error) { panic("a bug") }})
	if err == nil || asProblem(err).status != http.StatusInternalServerError {
		t.Errorf("the error is %#v", err)
	}
	if res := a.earlierResult(r); res != nil {
		t.Errorf("the same form would get the result %+v", res)
	}
	for _, want := range []string{`panic="a bug"`, `has failed" action=create-topic`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, log.String())
		}
	}
}
