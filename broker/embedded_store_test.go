package broker_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// The embedded ZooKeeper's store is found in any of the log directories.
func TestOrderOfLogDirs(t *testing.T) {
	root := t.TempDir()
	store := func(dir string) string { return filepath.Join(root, dir, zookeeper.EmbeddedFile) }
	start := func(dirs ...string) (clusterID string, err error) {
		t.Helper()
		for i := range dirs {
			dirs[i] = filepath.Join(root, dirs[i])
		}
		b := simulator.NewBroker(t, broker.HostEnv(slog.New(slog.DiscardHandler)), map[string]string{
			"broker.id": "1", "listeners": "PLAINTEXT://127.0.0.1:0", "zookeeper.connect": "embedded", "log.dirs": strings.Join(dirs, ","),
		})
		if err := b.Start(t.Context()); err != nil {
			return "", err
		}
		simulator.Stop(t, b)
		return b.Info().ClusterID, nil
	}
	stores := func(want ...string) {
		t.Helper()
		found, err := filepath.Glob(store("*"))
		if err != nil || len(found) != len(want) {
			t.Errorf("stores %v, want them in %v", found, want)
		}
	}
	want, err := start("a", "b")
	if err != nil {
		t.Fatal(err)
	}
	for _, dirs := range [][]string{{"b", "a"}, {"new", "b", "a"}} {
		if got, err := start(dirs...); got != want {
			t.Errorf("log.dirs=%v: cluster %q, %v; want %q", dirs, got, err, want)
		}
		stores("a")
	}

	// Stored data may have an empty store in the first directory.
	leaveEmpty(t, store("b"))
	if got, err := start("b", "a"); got != want {
		t.Errorf("with an empty store beside it: cluster %q, %v; want %q", got, err, want)
	}
	if err := os.Remove(store("b")); err != nil {
		t.Fatal(err)
	}

	if err := os.CopyFS(filepath.Join(root, "other"), os.DirFS(filepath.Join(root, "a"))); err != nil {
		t.Fatal(err)
	}
	if _, err := start("a", "other"); err == nil || !strings.Contains(err.Error(), store("a")) || !strings.Contains(err.Error(), store("other")) {
		t.Errorf("start with two stores: error %v, want one that names both", err)
	}

	// Without the directory of the store there is no cluster. A failed start creates no further
	// store.
	if _, err := start("b", "new"); err == nil {
		t.Error("the broker started without its store")
	}
	stores("a", "other")
}

// leaveEmpty creates the store that a broker leaves behind if it finds no cluster there.
func leaveEmpty(t *testing.T, path string) {
	t.Helper()
	env := hostenv.New(slog.New(slog.DiscardHandler))
	e, err := zookeeper.StartEmbedded(t.Context(), env, config.ZooKeeper{}, path, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := zookeeper.SessionConfig(env, config.ZooKeeper{}, e)
	if err != nil {
		t.Fatal(err)
	}
	s, err := session.New(cfg)
	if err == nil {
		err = s.Start(t.Context())
	}
	if err == nil {
		err = zkmeta.New(s).Cluster.EnsurePaths(t.Context())
	}
	if err == nil {
		err = s.Stop(context.Background())
	}
	if err == nil {
		err = e.Stop(context.Background())
	}
	if err != nil {
		t.Fatal(err)
	}
}
