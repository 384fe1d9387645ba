package compat

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// putAsideFile copies a partition's first segment to a file like those with records that were set aside. It returns
// the path and the content.
func putAsideFile(t *testing.T, logDir, partition string, last int) (string, []byte) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(logDir, partition, "00000000000000000000.log"))
	if err != nil {
		t.Fatal(err)
	}
	name := fmt.Sprintf("gracchus-aside.%s.%020d-%d.%s.log", partition, 0, last, time.Now().UTC().Format("20060102T150405.000Z"))
	path := filepath.Join(logDir, name)
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
	return path, content
}

// asideFile checks that each broker starts on a directory with records that were set aside, and leaves them alone.
type asideFile struct {
	path    string
	content []byte
	turns   int
}

func (a *asideFile) turn(t *testing.T, b *harness.Broker) {
	const partition = producerTopic + "-0"
	a.turns++
	if a.turns == 1 {
		for _, dir := range b.Options.Dirs {
			if _, err := os.Stat(filepath.Join(dir, partition)); err == nil {
				a.path, a.content = putAsideFile(t, dir, partition, 0)
			}
		}
	}
	content, err := os.ReadFile(a.path)
	if err != nil || !bytes.Equal(content, a.content) {
		t.Errorf("the records that were set aside have changed, error %v", err)
	}
	if a.turns%2 == 0 && os.Getenv("COMPAT_TARGETS") != "kafka" { // Gracchus knows the file by its name
		runDocumented(t, b, "(gracchus doctor || true)  # shows "+partition+" (offsets 0 to 0)")
	}
}
