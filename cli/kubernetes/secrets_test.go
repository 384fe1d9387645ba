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
