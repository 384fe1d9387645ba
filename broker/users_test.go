package broker_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config"
)

// usersOf opens the users of a broker, calls do and closes them.
func usersOf(t *testing.T, settings *config.Settings, create bool, do func(*offline.Users)) error {
	t.Helper()
	u, err := offline.OpenUsers(t.Context(), settings, create, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	do(u)
	if err := u.Close(t.Context()); err != nil {
		t.Error(err)
	}
	return nil
}

// A cluster gets its first user before its first start. Later changes work while the broker runs, too.
func TestUsersBeforeTheFirstStart(t *testing.T) {
	// The path is too long for a socket.
	root := filepath.Join(t.TempDir(), strings.Repeat("long", 30))
	settings, _, err := config.Parse(map[string]string{
		"broker.id": "1", "listeners": "PLAINTEXT://127.0.0.1:0", "zookeeper.connect": "embedded",
		"log.dirs": filepath.Join(root, "a") + "," + filepath.Join(root, "b"),
	})
	if err != nil {
		t.Fatal(err)
	}
	set := func(name string, wantReplaced, wantNew bool) {
		t.Helper()
		if err := usersOf(t, settings, true, func(u *offline.Users) {
			if replaced, err := u.Set(t.Context(), name, "scram-sha-256", "secret", 4096); err != nil || replaced != wantReplaced {
				t.Errorf("%s: %v, %v", name, replaced, err)
			}
			if place, isNew := u.Place(); isNew != wantNew || !strings.Contains(place, filepath.Join(root, "a", zookeeper.EmbeddedFile)) {
				t.Errorf("%s is in %s, new: %v", name, place, isNew)
			}
		}); err != nil {
			t.Fatal(err)
		}
	}
	list := func(want ...string) {
		t.Helper()
		if err := usersOf(t, settings, false, func(u *offline.Users) {
			var names []string
			all, err := u.All(t.Context())
			for _, user := range all {
				names = append(names, user.Name)
			}
			if err != nil || fmt.Sprint(names) != fmt.Sprint(want) {
				t.Errorf("users %v, %v; want %v", names, err, want)
			}
		}); err != nil {
			t.Fatal(err)
		}
	}
	if err := usersOf(t, settings, false, func(*offline.Users) { t.Error("found users where no broker has been") }); err == nil {
		t.Error("no error where no broker has been")
	}
	if _, err := os.Stat(root); err == nil {
		t.Error("looking for users has created directories")
	}
	set("admin", false, true)
	set("admin", true, false)
	for range 2 {
		b, err := broker.New(settings, broker.HostEnv(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		list("admin")
		set("guest", false, false)
		if err := usersOf(t, settings, false, func(u *offline.Users) {
			if deleted, err := u.Delete(t.Context(), "guest", ""); err != nil || fmt.Sprint(deleted) != "[SCRAM-SHA-256]" {
				t.Errorf("%v, %v", deleted, err)
			}
			if _, err := u.Delete(t.Context(), "guest", ""); err == nil {
				t.Error("deleted twice")
			}
		}); err != nil {
			t.Error(err)
		}
		simulator.Stop(t, b)
		list("admin")
	}
	if left, _ := filepath.Glob(filepath.Join(root, "*", "*.sock")); len(left) > 0 {
		t.Errorf("the broker has left %v", left)
	}
}

// The users of a cluster are not put into a new store while its own one is missing.
func TestUsersWithoutTheStore(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), []byte("version=0\nbroker.id=1\ncluster.id=ZyRDLM6DRJijiY1ypNLxYQ\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "embedded", "log.dirs": dir})
	if err != nil {
		t.Fatal(err)
	}
	if err := usersOf(t, settings, true, func(*offline.Users) { t.Error("opened") }); err == nil || !strings.Contains(err.Error(), "ZyRDLM6DRJijiY1ypNLxYQ") {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(dir, zookeeper.EmbeddedFile)); err == nil {
		t.Error("a store was created")
	}
}

// What root creates belongs to the user of the directory, who runs the broker.
func TestOwnerOfNewFiles(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const owner = 12345
	root := t.TempDir()
	if err := os.Chown(root, owner, owner); err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "embedded", "log.dirs": filepath.Join(root, "new", "data")})
	if err != nil {
		t.Fatal(err)
	}
	if err := usersOf(t, settings, true, func(u *offline.Users) {
		if _, err := u.Set(t.Context(), "admin", "SCRAM-SHA-512", "secret", 4096); err != nil {
			t.Error(err)
		}
	}); err != nil {
		t.Fatal(err)
	}
	files := 0
	if err := filepath.Walk(root, func(path string, info os.FileInfo, err error) error {
		files++
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != owner {
			t.Errorf("%s belongs to user %d", path, info.Sys().(*syscall.Stat_t).Uid)
		}
		return err
	}); err != nil || files < 4 {
		t.Errorf("%d files, %v", files, err)
	}
}
