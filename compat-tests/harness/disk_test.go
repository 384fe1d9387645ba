package harness

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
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
	// Other tests create mount namespaces, and each gets a copy of this mount.
	other := exec.Command("unshare", "--mount", "sh", "-c", "echo copied && exec sleep infinity")
	StartProcess(t, "another mount namespace", other).WaitFor("copied", time.Minute)
	d.LosePower()
	if left, err := os.ReadFile(path); string(left) != "synced" {
		t.Errorf("the file has %q, and the error is %v; want only what was synced", left, err)
	}
}
