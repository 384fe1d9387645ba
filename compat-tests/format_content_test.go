package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file reads an unpacked archive before a broker changes it. So an archive cannot lack what its test is meant to cover.

func storedFile(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// storedFiles returns the files that match a pattern. There must be one.
func storedFiles(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("there is no file %s; error %v", pattern, err)
	}
	return files
}

func expectStored(t *testing.T, place string, data []byte, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).Match(data) {
		t.Errorf("%s does not match %#q: %q", place, pattern, data)
	}
}

// firstSegment returns that of partition 0 in a log directory.
func firstSegment(dir, topic string) string {
	return filepath.Join(dir, topic+"-0", "00000000000000000000.log")
}

// batchPrefixBytes is the size of a batch's base offset and length.
const batchPrefixBytes = 12

// storedBatches returns the whole batches of a segment.
func storedBatches(t *testing.T, segment string) (all []kmsg.RecordBatch) {
	t.Helper()
	data := storedFile(t, segment)
	for {
		var b kmsg.RecordBatch
		if err := b.ReadFrom(data); err != nil {
			return all
		}
		all = append(all, b)
		data = data[batchPrefixBytes+b.Length:]
	}
}

// storedZnode has a pattern for the data of a znode. The name * stands for all children together.
type storedZnode struct{ path, pattern string }

// expectZnodes checks the embedded ZooKeeper of a log directory. It serves a copy of its file, without a broker.
func expectZnodes(t *testing.T, dir string, znodes []storedZnode) {
	t.Helper()
	const database = "gracchus-zookeeper.db"
	copied := t.TempDir()
	port := harness.FreePort(t)
	for name, data := range map[string][]byte{
		database:  storedFile(t, filepath.Join(dir, database)),
		"zoo.cfg": fmt.Appendf(nil, "clientPortAddress=127.0.0.1\nclientPort=%d\ndataDir=%s\n", port, copied),
	} {
		if err := os.WriteFile(filepath.Join(copied, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	server := harness.StartProcess(t, "ZooKeeper", exec.Command(harness.Binary(t), "zookeeper", filepath.Join(copied, "zoo.cfg")))
	defer server.Kill()
	server.WaitFor("accepts clients", time.Minute)
	conn, _ := dialZooKeeper(t, fmt.Sprint("127.0.0.1:", port))
	defer conn.Close()
	for _, znode := range znodes {
		expectStored(t, znode.path, znodeData(t, conn, znode.path), znode.pattern)
	}
}

func znodeData(t *testing.T, conn *zk.Conn, znode string) (data []byte) {
	t.Helper()
	if path.Base(znode) != "*" {
		data, _, err := conn.Get(znode)
		if err != nil {
			t.Errorf("%s: %v", znode, err)
		}
		return data
	}
	children, _, err := conn.Children(path.Dir(znode))
	if err != nil {
		t.Errorf("%s: %v", znode, err)
	}
	for _, child := range children {
		data = append(data, znodeData(t, conn, path.Join(path.Dir(znode), child))...)
	}
	return data
}
