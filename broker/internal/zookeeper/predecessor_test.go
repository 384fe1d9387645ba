package zookeeper

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// The session of a process that has released its locks is closed. If only the log directory was
// copied, the session stays open. The test uses real files and inodes.
func TestSessionLeftBehind(t *testing.T) {
	root := t.TempDir()
	env := hostenv.New(slog.New(slog.DiscardHandler))
	e, err := StartEmbedded(t.Context(), env, config.ZooKeeper{}, filepath.Join(root, EmbeddedFile), func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	defer e.Stop(context.Background())
	cfg, err := SessionConfig(env, config.ZooKeeper{SessionTimeout: time.Minute, ConnectTimeout: time.Minute}, e)
	if err != nil {
		t.Fatal(err)
	}
	old, err := session.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	expired := make(chan struct{}, 1)
	old.OnSession(func(e session.Event) {
		if e.Kind == session.Expired {
			expired <- struct{}{}
		}
	})
	if err := old.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer old.Stop(context.Background())
	id, password := old.SessionPassword()

	open := func(dir string) *predecessor {
		t.Helper()
		store, err := storage.Open(storage.Config{Storage: config.Storage{Dirs: []string{filepath.Join(root, dir)}}}, env.FS, commitlog.NewFileCache(10), nil)
		if err != nil {
			t.Fatal(err)
		}
		return &predecessor{store: store, session: cfg, fileID: env.FileID, logger: env.Logger}
	}
	before := open("data")
	if err := before.save(id, password); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(root, "copy"), os.DirFS(filepath.Join(root, "data"))); err != nil {
		t.Fatal(err)
	}
	copied := open("copy")
	copied.closeSession(t.Context())
	copied.store.Stop(t.Context())
	if _, err := old.Do1(t.Context(), id, session.Exists("/", nil)); err != nil {
		t.Fatalf("the session of a live process was closed: %v", err)
	}

	before.store.Stop(t.Context()) // as the end of the process does
	after := open("data")
	defer after.store.Stop(context.Background())
	after.closeSession(t.Context())
	select {
	case <-expired:
	case <-time.After(30 * time.Second):
		t.Error("the session of a dead process was not closed")
	}
}

// TestSessionSavedOnDiskThatHangs checks that saving a session does not wait for a disk that hangs,
// and that the latest session is saved in the end.
func TestSessionSavedOnDiskThatHangs(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	store, err := storage.Open(storage.Config{Storage: config.Storage{Dirs: []string{"/data"}}}, faults, commitlog.NewFileCache(10), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Stop(context.Background())
	p := &predecessor{store: store, logger: slog.New(slog.DiscardHandler), maxWait: 50 * time.Millisecond}
	faults.Hang(vfstest.HangChanges("/data"))
	defer faults.Resume()
	late := make(chan error, 2)
	for id := range session.ID(2) {
		go func() { late <- p.saveWithTimeout(t.Context(), 1+id, []byte("secret")) }()
		select {
		case err := <-late:
			if err == nil {
				t.Error("the session was saved while the disk hangs")
			}
		case <-time.After(time.Minute):
			t.Fatal("saving the session waits for a disk that hangs")
		}
	}
	faults.Resume()
	poll.UntilNil(t, "the latest session is saved", func() error {
		data, err := store.Directories.LoadState(SessionFile)
		if err == nil && !strings.Contains(string(data), `"id":"2"`) {
			return fmt.Errorf("the saved session is %s", data)
		}
		return err
	})
}
