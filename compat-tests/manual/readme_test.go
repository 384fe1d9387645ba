package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// enterClone prepares the namespaces for the README. $2 is the repository, and the folder $1 has a list of its files. A copy
// takes the place of the repository, so the real one stays clean, and Go finds the same paths in its build cache.
// The PATH gets a gracchus that fails, and ZooKeeper's client.
const enterClone = `mkdir "$1/clone" "$1/bin"
tar --create --directory "$2" --exclude .git --files-from "$1/files" | tar --extract --no-same-owner --directory "$1/clone"
mount --bind "$1/clone" "$2"
cd "$2"
git init --quiet
git add --intent-to-add .
printf '#!/bin/sh\necho "the reader has not installed gracchus" >&2\nexit 127\n' >"$1/bin/gracchus"
printf '#!/bin/sh\nexec scripts/kafka tool org.apache.zookeeper.ZooKeeperMain "$@"\n' >"$1/bin/zkCli.sh"
chmod +x "$1"/bin/*
export PATH="$1/bin:$PATH:/usr/sbin:/sbin" ZOOKEEPER_DATA="$1/zookeeper"
ip link set lo up
hostname localhost
echo entered
exec bash`

// TestReadme follows the README and then the overview in a clone, without an installed gracchus.
func TestReadme(t *testing.T) {
	t.Parallel()
	page := harness.Page(t, "README.md")
	if first := page.Blocks("TestReadme")[0]; !strings.HasPrefix(first, "go run . start ") || page.Fenced()[0].Text != first {
		t.Fatalf("the README must begin with the command go run . start, and has\n%s", page.Fenced()[0].Text)
	}
	steps, err := stepsOf(page, t.Name())
	if err != nil {
		t.Fatal(err)
	}
	overview, err := stepsOf(harness.Page(t, "docs/start/overview.md"), t.Name())
	if err != nil {
		t.Fatal(err)
	}
	steps = append(steps, overview...)
	firstWith := func(text string) int {
		i := slices.IndexFunc(steps, func(s step) bool { return strings.Contains(s.text, text) })
		if i < 0 {
			t.Fatalf("no command of these pages has %q", text)
		}
		return i
	}
	kcat, zooKeeper := firstWith("kcat"), firstWith("zookeeper.connect")

	harness.Fetch(t, "ip")
	download := exec.Command("go", "list", "-deps", ".") // the shell has no network
	download.Dir = harness.Repository()
	harness.Run(t, 10*time.Minute, download)
	folder := shellFolder(t)
	if err := os.WriteFile(filepath.Join(folder, "files"), []byte(strings.Join(files(t), "\n")), 0o644); err != nil {
		t.Fatal(err)
	}
	sh := attach(t, unshared(t, enterClone, folder, harness.Repository()), shell{limit: 10 * time.Minute})

	// part follows some steps, and returns the shell with their results.
	part := func(t *testing.T, steps ...step) *shell {
		t.Helper()
		next := *sh
		if next.steps, err = os.MkdirTemp(folder, "steps"); err != nil {
			t.Fatal(err)
		}
		next.inside = next.steps
		if err := follow(&next, steps); err != nil {
			t.Fatal(err)
		}
		return &next
	}
	own := func(text, comment string) step { return step{place: "the test", text: text, comment: comment} }

	started := part(t, steps[:kcat]...)
	t.Run("kcat", func(t *testing.T) {
		harness.Fetch(t, "kcat")
		part(t, steps[kcat:zooKeeper]...)
	})

	// Ctrl-C sends SIGINT to the go command and to the broker. They are the process group of the last job.
	part(t, own(`kill -INT -- -$!`, ""))
	data := filepath.Join(folder, "clone", "gracchus-data")
	if err := started.await("the broker did not stop cleanly", func() bool {
		return strings.Contains(started.result(0).stderr, "msg=stopped")
	}); err != nil {
		t.Fatal(steps[0].failure(err, started.result(0)))
	}
	if _, err := os.Stat(filepath.Join(data, ".kafka_cleanshutdown")); err != nil {
		t.Errorf("Ctrl-C was no clean stop: %v", err)
	}

	t.Run("ZooKeeper", func(t *testing.T) {
		harness.Fetch(t, "kafka")
		part(t, own(`scripts/zookeeper "$ZOOKEEPER_DATA" 2181`, "keeps running"),
			own(`until (. scripts/lib/common.sh && zookeeper_serves 2181); do sleep 0.1; done`, ""))
		part(t, steps[zooKeeper:]...)
	})
	part(t, own("git ls-files --others --exclude-standard", "prints nothing"))
}
