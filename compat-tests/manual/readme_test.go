package manual

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestReadmeInstalls runs the README's command for the installation in this clone. TestCommands runs the commands after it.
func TestReadmeInstalls(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	install := exec.Command("bash", "-e", "-c", strings.Join(harness.Page(t, "README.md").Blocks("TestReadmeInstalls"), "\n"))
	install.Dir, install.Env = harness.Repository(), append(os.Environ(), "GOBIN="+bin)
	harness.Run(t, 10*time.Minute, install)
	harness.Run(t, time.Minute, exec.Command(filepath.Join(bin, "gracchus"), "version"))
}
