package backup

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A failed backup must leave the last good one, and a forgotten argument must not cost server.properties.
func TestReplaceBackup(t *testing.T) {
	dir := t.TempDir()
	write := func(cluster string, err error) func(io.Writer) error {
		return func(out io.Writer) error {
			_, failure := io.WriteString(out, `{"kind":"gracchus-backup","format":1,"cluster":"`+cluster+`"}`)
			return errors.Join(failure, err)
		}
	}
	fsys, changes := vfstest.NewFaults(vfs.OS()), []vfstest.Op(nil)
	fsys.Inject(func(c vfstest.Call) error { changes = append(changes, c.Op); return nil })
	name := filepath.Join(dir, "cluster.backup")
	if err := os.WriteFile(name, nil, 0o644); err != nil { // mktemp makes such files
		t.Fatal(err)
	}
	if err := replaceBackup(fsys, name, write("one", nil)); err != nil {
		t.Fatal(err)
	}
	if want := []vfstest.Op{vfstest.OpRename, vfstest.OpSyncDir}; !slices.Equal(changes, want) {
		t.Errorf("the new file got its name with %v, want %v: a power failure could take it away", changes, want)
	}
	if err := replaceBackup(fsys, name, write("two", errors.New("the disk is full"))); err == nil {
		t.Error("the error is lost")
	}
	content, err := os.ReadFile(name)
	if err != nil || !bytes.Contains(content, []byte(`"cluster":"one"`)) {
		t.Errorf("the file has %s, %v", content, err)
	}
	if info, err := os.Stat(name); err != nil || info.Mode() != 0o600 {
		t.Errorf("the mode is %v, %v", info.Mode(), err)
	}
	properties := filepath.Join(dir, "server.properties")
	if err := os.WriteFile(properties, []byte("broker.id=1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, other := range []string{properties, dir} {
		if err := replaceBackup(fsys, other, write("three", nil)); err == nil {
			t.Errorf("%s was replaced", other)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 2 {
		t.Errorf("the folder has %v, %v", left, err)
	}
}
