package storage

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// openingFS calls a function whenever the file of a log is opened.
type openingFS struct {
	vfs.FS
	opens func()
}

func (f openingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if strings.HasSuffix(name, ".log") {
		f.opens()
	}
	return f.FS.OpenFile(name, flag, perm)
}

// Others see how far a load is while it lasts, and nothing before and after it.
func TestLoadProgress(t *testing.T) {
	const logs = 5
	mem := vfstest.NewMem()
	s := loaded(t, mem, "/a")
	for i := range int32(logs) {
		fill(t, mustCreate(t, s, tp("t", i)), 2)
	}
	killed := mem.Kill()
	stop(t, s)

	var seen []Progress
	s = mustOpen(t, openingFS{killed, func() {
		if p, ok := s.Progress(); ok && (len(seen) == 0 || seen[len(seen)-1] != p) {
			seen = append(seen, p)
		}
	}}, "/a")
	s.cfg.LoadWorkers = 1
	if p, ok := s.Progress(); ok {
		t.Errorf("before the load: %+v", p)
	}
	if err := load(s); err != nil {
		t.Fatal(err)
	}
	if p, ok := s.Progress(); ok {
		t.Errorf("after the load: %+v", p)
	}
	if len(seen) != logs {
		t.Fatalf("got %+v, want %d steps", seen, logs)
	}
	for i, p := range seen {
		if p.Logs != int64(i) || p.AllLogs != logs || p.AllBytes == 0 || p.Bytes*logs != p.AllBytes*int64(i) {
			t.Errorf("step %d: %+v", i, p)
		}
	}
	stop(t, s)
}
