package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file damages the log directories of a broker that does not run.

// wipe replaces log directories by empty ones.
func wipe(t *testing.T, dirs ...string) {
	t.Helper()
	for _, dir := range dirs {
		require(t, "wipe a log directory", os.RemoveAll(dir))
		require(t, "wipe a log directory", os.Mkdir(dir, 0o700))
	}
}

// simulateReboot makes a broker believe that its machine has restarted. The broker remembers the boot together with the
// inode of each directory's lock file, so a new file has the same effect.
func simulateReboot(t *testing.T, m *harness.Member) {
	t.Helper()
	for _, dir := range m.Options.Dirs {
		lock := filepath.Join(dir, ".lock")
		// The old file stays. Otherwise the next reboot would get its inode, and look like the boot before this one.
		if err := os.Link(lock, fmt.Sprint(dir, ".lock-", time.Now().UnixNano())); !errors.Is(err, fs.ErrNotExist) {
			require(t, "keep the lock file", err)
		}
		require(t, "create a lock file", os.WriteFile(lock+".new", nil, 0o600))
		require(t, "replace the lock file", os.Rename(lock+".new", lock))
	}
}

// recallHugeOffsets lets a stopped broker remember that partition 0 of each topic had more than 2³² committed offsets. Its gaps will
// reach beyond those.
func recallHugeOffsets(t *testing.T, m *harness.Member, topics ...string) {
	t.Helper()
	checkpoint := fmt.Sprintf("0\n%d\n", len(topics))
	for _, topic := range topics {
		checkpoint += fmt.Sprintf("%s 0 %d\n", topic, 5_000_000_000)
	}
	path := filepath.Join(m.Options.Dirs[0], "replication-offset-checkpoint")
	require(t, "write the checkpoint", os.WriteFile(path, []byte(checkpoint), 0o600))
}

// shorten leaves only the first part of a log's bytes, from 0 to 1. The cut may be inside a batch.
func shorten(t *testing.T, log string, part float64) {
	t.Helper()
	segments := glob(t, log, "*.log")
	var sizes []int64
	var total int64
	for _, segment := range segments {
		info, err := os.Stat(segment)
		require(t, "get the size of a segment", err)
		sizes = append(sizes, info.Size())
		total += info.Size()
	}
	left := int64(part * float64(total))
	for i, segment := range segments {
		switch {
		case left < 0:
			removeSegment(t, segment)
		case left < sizes[i]:
			require(t, "shorten a segment", os.Truncate(segment, left))
		}
		left -= sizes[i]
	}
}

// removeSegment removes a segment with its indexes.
func removeSegment(t *testing.T, segment string) {
	t.Helper()
	for _, file := range glob(t, strings.TrimSuffix(segment, "log")+"*") {
		require(t, "remove a segment", os.Remove(file))
	}
}

// replicaDirs returns the folders of a broker's replicas of some topics, which have at most ten partitions.
func replicaDirs(t *testing.T, m *harness.Member, topics ...string) (logs []string) {
	t.Helper()
	for _, dir := range m.Options.Dirs {
		for _, topic := range topics {
			logs = append(logs, glob(t, dir, topic+"-[0-9]")...)
		}
	}
	return logs
}

// glob returns the sorted paths that match a pattern.
func glob(t *testing.T, pattern ...string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(pattern...))
	require(t, "list files", err)
	return paths
}
