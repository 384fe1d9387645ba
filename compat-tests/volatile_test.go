package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func TestDoctorNamesALogDirectoryInMemory(t *testing.T) {
	for name, c := range map[string]struct {
		properties []string
		warns      bool
	}{
		"default settings": {warns: true},
		"not durable":      {properties: []string{"gracchus.durable=false"}},
	} {
		t.Run(name, func(t *testing.T) {
			link := filepath.Join(t.TempDir(), "link")
			if err := os.Symlink(smallDisk(t, 256), link); err != nil {
				t.Fatal(err)
			}
			b := harness.StartGracchus(t, harness.Options{Dirs: []string{filepath.Join(link, "data")}, Properties: c.properties})
			// The exit code depends on the machine, which can cause other warnings.
			said, _ := exec.CommandContext(t.Context(), harness.Binary(t), "doctor", "--bootstrap-server", b.Addr).CombinedOutput()
			if !strings.Contains(string(said), "The cluster responds") {
				t.Fatalf("doctor says %s", said)
			}
			if warns := strings.Contains(string(said), "ignores syncs"); warns != c.warns {
				t.Errorf("the warning is there: %t, want %t; doctor says %s", warns, c.warns, said)
			}
		})
	}
}
