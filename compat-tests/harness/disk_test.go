package harness

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDiskLosesPower(t *testing.T) {
	d := StartDisk(t, 64)
	path := filepath.Join(d.Dir, "file")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) error { _, err := f.WriteString(text); return err }
	if err := errors.Join(write("synced"), f.Sync(), write(" and more"), f.Close()); err != nil {
		t.Fatal(err)
	}
	d.LosePower()
	if left, err := os.ReadFile(path); string(left) != "synced" {
		t.Errorf("the file has %q, and the error is %v; want only what was synced", left, err)
	}
}
