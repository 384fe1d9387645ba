package kubernetes

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
)

func TestWatcherFollowsUsers(t *testing.T) {
	var log strings.Builder
	var commands []string
	var failure error
	w := secretWatcher{
		pod:     podconfig.Pod{Spec: podconfig.Spec{SCRAM: true}, Dirs: podconfig.Dirs{Mounts: t.TempDir()}},
		applied: podconfig.Secrets{Users: map[string]string{"broker": "b", "alice": "a", "bob": "1"}},
		logger:  slog.New(slog.NewTextHandler(&log, nil)),
		run: func(_ context.Context, input string, args ...string) (string, error) {
			commands = append(commands, strings.TrimSpace(args[1]+" "+args[len(args)-2]+" "+input))
			return "", failure
		},
	}
	for i, c := range []struct {
		secret  map[string]string
		failure error
		want    string
		errors  int // in the log so far
	}{
		{map[string]string{"broker": "b", "alice": "a", "bob": "1"}, nil, "", 0},
		{map[string]string{"broker": "b", "bob": "2"}, errors.New("no ZooKeeper"), "delete alice, add bob 2", 1},
		{map[string]string{"broker": "b", "bob": "2"}, errors.New("no ZooKeeper"), "delete alice, add bob 2", 1},
		{map[string]string{"broker": "b", "bob": "2"}, nil, "delete alice, add bob 2", 1},
		{map[string]string{"broker": "b"}, exit.Errorf(exit.NotFound, "no such user"), "delete bob", 1},
		{map[string]string{"broker": "b"}, nil, "", 1},
		{map[string]string{"broker": "new", "eve": "e"}, nil, "add eve e", 2},
		{map[string]string{}, nil, "", 3}, // a damaged Secret deletes nobody
	} {
		writeFiles(t, filepath.Join(w.pod.Dirs.Mounts, "users"), c.secret)
		commands, failure = nil, c.failure
		w.check(t.Context())
		if got := strings.Join(commands, ", "); got != c.want || strings.Count(log.String(), "level=ERROR") != c.errors {
			t.Fatalf("step %d ran %q, want %q and %d errors in the log:\n%s", i, got, c.want, c.errors, &log)
		}
	}
}

func TestCheckOwnPassword(t *testing.T) {
	pod := podconfig.Pod{Spec: podconfig.Spec{Domain: "d"}, Name: "k-1", Ordinal: 1}
	down, denied := exit.Errorf(exit.Unreachable, "down"), exit.Errorf(exit.Denied, "denied")
	for _, c := range []struct{ first, third, want error }{
		{nil, nil, nil},
		{down, down, nil},
		{denied, down, errOwnPasswordChanged},
		{down, denied, errOwnPasswordChanged},
	} {
		err := checkOwnPassword(t.Context(), pod, func(_ context.Context, _ string, args ...string) (string, error) {
			return "", map[string]error{"k-0.d:9092": c.first, "k-2.d:9092": c.third}[args[3]]
		})
		if err != c.want {
			t.Errorf("with the responses %v and %v, the error is %v", c.first, c.third, err)
		}
	}
}
