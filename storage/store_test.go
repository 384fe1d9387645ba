package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func openDirs(fsys vfs.FS, dirs ...string) (*Store, error) {
	return Open(Config{Storage: config.Storage{Dirs: dirs}}, fsys, commitlog.NewFileCache(50), nil)
}

func mustOpen(t *testing.T, fsys vfs.FS, dirs ...string) *Store {
	t.Helper()
	s, err := openDirs(fsys, dirs...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func stop(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Stop(t.Context()); err != nil {
		t.Errorf("stop: %v", err)
	}
}

// put writes a file and its directories.
func put(t *testing.T, fsys vfs.FS, name, content string) {
	t.Helper()
	if err := fsys.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := vfs.WriteFileAtomic(fsys, name, []byte(content)); err != nil {
		t.Fatal(err)
	}
}

func get(t *testing.T, fsys vfs.FS, name string) string {
	t.Helper()
	data, err := vfs.ReadFile(fsys, name, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func exists(t *testing.T, fsys vfs.FS, name string) bool {
	t.Helper()
	_, err := fsys.Stat(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return err == nil
}

func TestNewDirectoriesAreIdentified(t *testing.T) {
	mem := vfstest.NewMem()
	s := mustOpen(t, mem, "/data/a", "/data/b")
	if m := s.Directories.Meta(); m != noMeta {
		t.Errorf("new directories belong to %+v, want nobody", m)
	}
	if err := s.Identify(3, "k8Do4LTRRAWNP-z6Fw9KPA"); err != nil {
		t.Fatal(err)
	}
	stop(t, s)
	for _, dir := range []string{"/data/a/", "/data/b/"} {
		if text := get(t, mem, dir+metaFile); !strings.Contains(text, "broker.id=3\nversion=0\ncluster.id=k8Do4LTRRAWNP-z6Fw9KPA\n") {
			t.Errorf("%s has the identity\n%swant broker 3", dir, text)
		}
	}
	s = mustOpen(t, mem, "/data/a", "/data/b")
	defer stop(t, s)
	if m := s.Directories.Meta(); m != (Meta{BrokerID: 3, ClusterID: "k8Do4LTRRAWNP-z6Fw9KPA"}) {
		t.Errorf("after a restart the directories belong to %+v, want broker 3 of cluster k8Do4LTRRAWNP-z6Fw9KPA", m)
	}
}

func TestIdentifyKeepsWhatItDoesNotOwn(t *testing.T) {
	mem := vfstest.NewMem()
	whole := "#\n#then\nversion=0\nbroker.id=1\ncluster.id=c\ndirectory.id=d1\n"
	put(t, mem, "/a/"+metaFile, whole)
	put(t, mem, "/b/"+metaFile, "broker.id=1\ndirectory.id=d2\n") // as Kafka 0.10.0 wrote it, and an id
	s := mustOpen(t, mem, "/a", "/b")
	defer stop(t, s)
	if err := s.Identify(1, "c"); err != nil {
		t.Fatal(err)
	}
	if got := get(t, mem, "/a/"+metaFile); got != whole {
		t.Errorf("a complete file was written again:\n%s", got)
	}
	if m, err := parseMeta([]byte(get(t, mem, "/b/"+metaFile))); err != nil || m != (Meta{1, "c", "d2"}) {
		t.Errorf("an incomplete file became %+v, error %v; want broker 1 of cluster c with its directory id", m, err)
	}
}

func TestIdentifyRefusesForeignDirectories(t *testing.T) {
	mem := vfstest.NewMem()
	put(t, mem, "/a/"+metaFile, "broker.id=1\ncluster.id=ours\n")
	put(t, mem, "/a/"+cleanShutdownFile, "")
	s := mustOpen(t, mem, "/a")
	defer stop(t, s)
	for _, c := range []struct {
		broker  int32
		cluster string
		says    []string
	}{
		{2, "ours", []string{"/a", "broker 1", "broker 2", "broker.id"}},
		{1, "theirs", []string{"/a", "cluster ours", "cluster theirs", "zookeeper.connect"}},
	} {
		err := s.Identify(c.broker, c.cluster)
		if err == nil {
			t.Errorf("the directories of another broker or cluster were accepted for broker %d of %s", c.broker, c.cluster)
			continue
		}
		for _, part := range c.says {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("error %q, want it to contain %q", err, part)
			}
		}
	}
	if !exists(t, mem, "/a/"+cleanShutdownFile) {
		t.Error("the clean-shutdown marker of another broker's directory disappeared")
	}
}

func TestOpenRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		a, b string
		says string
	}{
		"two brokers":     {"broker.id=1\n", "broker.id=2\n", "different brokers"},
		"two clusters":    {"cluster.id=x\n", "cluster.id=y\n", "different clusters"},
		"a copied disk":   {"directory.id=x\n", "directory.id=x\n", "copy"},
		"KRaft":           {"version=1\nnode.id=1\ncluster.id=x\n", "", "KRaft"},
		"no properties":   {"broker.id=\\u0", "", "properties"},
		"a bad broker id": {"broker.id=x\n", "", "broker id"},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfstest.NewMem()
			put(t, mem, "/a/"+metaFile, c.a)
			put(t, mem, "/b/"+metaFile, c.b)
			s, err := openDirs(mem, "/a", "/b")
			if err == nil {
				stop(t, s)
				t.Fatalf("the directories were accepted, want an error that contains %q", c.says)
			}
			if !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "\n") {
				t.Errorf("error %v, want one line that contains %q", err, c.says)
			}
			for _, dir := range []string{"/a/", "/b/"} {
				l, err := mem.Lock(dir + lockFile)
				if err != nil {
					t.Errorf("still locked: %v", err)
				} else {
					l.Close()
				}
			}
		})
	}
	if _, err := openDirs(vfstest.NewMem()); err == nil {
		t.Error("an empty list of directories was accepted")
	}
	if _, err := openDirs(vfstest.NewMem(), "/a", "/b/../a"); err == nil || !strings.Contains(err.Error(), "twice") {
		t.Errorf("one directory given twice: error %v, want one that says so", err)
	}
}

func TestOpenLeavesOutWhatFails(t *testing.T) {
	for _, op := range []vfstest.Op{vfstest.OpMkdir, vfstest.OpStat, vfstest.OpSyncDir, vfstest.OpLock} {
		t.Run(string(op), func(t *testing.T) {
			faults := vfstest.NewFaults(vfstest.NewMem())
			name := "/b"
			if op == vfstest.OpSyncDir {
				name = "/" // where the new directory's name is
			}
			broken := "/b"
			faults.Inject(func(c vfstest.Call) error {
				if c.Op == op && (c.Name == name || c.Name == "/b/"+lockFile) {
					return vfstest.ErrInjected
				}
				return nil
			})
			dirs := []string{"/x/a", "/b"}
			if op == vfstest.OpSyncDir {
				put(t, faults, "/x/a/file", "") // so that only /b needs the root synced
			}
			s := mustOpen(t, faults, dirs...)
			defer stop(t, s)
			for _, d := range s.Dirs() {
				if failed := d.Path == broken; failed != errors.Is(d.Err, kerr.KafkaStorageError) {
					t.Errorf("%s: error %v, want KafkaStorageError only for %s", d.Path, d.Err, broken)
				}
			}
			if err := s.Identify(1, "c"); err != nil {
				t.Error(err)
			}
		})
	}
	t.Run("all", func(t *testing.T) {
		faults := vfstest.NewFaults(vfstest.NewMem())
		faults.Inject(vfstest.FailOp(vfstest.OpMkdir, "/", vfstest.ErrInjected))
		if _, err := openDirs(faults, "/a", "/b"); !errors.Is(err, kerr.KafkaStorageError) || !errors.Is(err, vfstest.ErrInjected) {
			t.Errorf("all directories fail: error %v, want KafkaStorageError with the injected error", err)
		}
	})
	t.Run("a file in its place", func(t *testing.T) {
		mem := vfstest.NewMem()
		put(t, mem, "/a", "")
		if _, err := openDirs(mem, "/a"); err == nil || !strings.Contains(err.Error(), "not a directory") {
			t.Errorf("a file as log directory: error %v, want one that says so", err)
		}
	})
}

func TestState(t *testing.T) {
	dir := t.TempDir()
	a, b := filepath.Join(dir, "a"), filepath.Join(dir, "b")
	s := mustOpen(t, vfs.OS(), a, b)
	defer stop(t, s)
	const name = "gracchus-zookeeper-session"
	if data, err := s.Directories.LoadState(name); data != nil || err != nil {
		t.Errorf("before any state was saved: %q, error %v; want none", data, err)
	}
	for _, want := range []string{"secret", "", "another"} {
		if err := s.Directories.SaveState(name, []byte(want)); err != nil {
			t.Fatal(err)
		}
		if data, err := s.Directories.LoadState(name); string(data) != want || err != nil {
			t.Errorf("saved %q, loaded %q, %v", want, data, err)
		}
		info, err := os.Stat(filepath.Join(a, name))
		if err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("the state's file: error %v, want mode 0600", err)
		}
	}
	// It is found with another order of log.dirs, too, and there is never more than one copy.
	stop(t, s)
	s = mustOpen(t, vfs.OS(), b, a)
	defer stop(t, s)
	if data, err := s.Directories.LoadState(name); string(data) != "another" || err != nil {
		t.Errorf("with the directories in another order: loaded %q, error %v; want another", data, err)
	}
	if err := s.Directories.SaveState(name, []byte("later")); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(a, name)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the earlier state's file: error %v, want fs.ErrNotExist", err)
	}
	a, b = b, a
	if err := s.Directories.SaveState(name, nil); err != nil {
		t.Error(err)
	}
	if data, err := s.Directories.LoadState(name); data != nil || err != nil {
		t.Errorf("after the removal: %q, error %v; want none", data, err)
	}
	for _, bad := range []string{"", ".", "..", ".lock", "a/b", "../x"} {
		if err := s.Directories.SaveState(bad, []byte("x")); err == nil {
			t.Errorf("%q was accepted as a name", bad)
		}
	}
	// The secret must not get the mode of a file that a crash has left.
	if err := os.WriteFile(filepath.Join(a, name+".tmp"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := s.Directories.SaveState(name, []byte("x")); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(a, name)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the state's file: error %v, want mode 0600", err)
	}
}
