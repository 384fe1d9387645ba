package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// shell runs commands in a folder, stops at the first that fails, and returns their output.
func shell(t *testing.T, limit time.Duration, dir, commands string, env ...string) string {
	t.Helper()
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", commands)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	return harness.Run(t, limit, cmd)
}

// TestInstallWithGo builds the program as docs/start/install.md says.
func TestInstallWithGo(t *testing.T) {
	bin := t.TempDir()
	commands := harness.Page(t, "docs/start/install.md").Blocks("TestInstallWithGo")
	const faster = `export GOFLAGS="$(go env GOFLAGS) -ldflags=-w"` + "\n" // no debug information
	said := shell(t, buildLimit, harness.Repository(), faster+strings.Join(commands, "\n")+"\ncommand -v gracchus",
		"GOBIN="+bin, "PATH="+bin+":"+os.Getenv("PATH"))
	if !strings.HasSuffix(said, filepath.Join(bin, "gracchus")+"\n") {
		t.Errorf("the commands ran another program than the one that they installed:\n%s", said)
	}
}

// TestGetBrokertest adds brokertest to a new module as docs/start/tests.md says. The module must then have all that
// the page's examples import. The tests of brokertest run them.
func TestGetBrokertest(t *testing.T) {
	page, module := harness.Page(t, "docs/start/tests.md"), t.TempDir()
	for i, block := range page.Fenced() {
		if block.Language == "go" {
			if err := os.WriteFile(filepath.Join(module, "block"+strconv.Itoa(i)+"_test.go"), []byte(block.Text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	// Go finds the modules in its cache, and their checksums in the clone. The page's "go mod tidy" also needs the modules
	// that only the libraries' tests import, and "go mod download" leaves those out.
	shell(t, 5*time.Minute, harness.Repository(), "go mod download && go mod tidy -diff")
	cache := strings.TrimSpace(shell(t, time.Minute, harness.Repository(), "go env GOMODCACHE"))
	commands := "go mod init orders\ncp \"$CLONE/go.sum\" .\n" + strings.Join(page.Blocks("TestGetBrokertest"), "\n") + "\ngo list -deps -test ."
	said := shell(t, time.Minute, module, strings.ReplaceAll(commands, "/path/to/clone", `"$CLONE"`),
		"CLONE="+harness.Repository(), "GOPROXY=file://"+cache+"/cache/download", "GOSUMDB=off")
	if !strings.Contains(said, "\ngithub.com/gracchus-mq/gracchus/brokertest\n") {
		t.Errorf("the example does not import brokertest:\n%s", said)
	}
}

// TestPodmanInstall follows docs/start/install.md: it builds a release, and uses its archive, its package and its image.
func TestPodmanInstall(t *testing.T) {
	blocks := harness.Page(t, "docs/start/install.md").Blocks("TestPodmanInstall")
	if len(blocks) != 4 {
		t.Fatalf("the page has %d blocks for this test, want those of the release, the archive, the package and the image", len(blocks))
	}
	for i := range blocks {
		blocks[i] = strings.ReplaceAll(blocks[i], "amd64", runtime.GOARCH)
	}
	build, unpack, install, start := blocks[0], blocks[1], blocks[2], blocks[3]

	// This folder stands for the clone, so that the real one stays clean.
	clone := t.TempDir()
	dist := filepath.Join(clone, "dist")
	shell(t, 15*time.Minute, clone, `mkdir scripts; echo 'exec "$CLONE/scripts/release" "$@"' >scripts/release; chmod +x scripts/release`+"\n"+build,
		"CLONE="+harness.Repository(), "DIST="+dist, "PLATFORMS=linux-"+runtime.GOARCH, "GOTOOLCHAIN=local")

	t.Run("archive", func(t *testing.T) {
		if said := shell(t, time.Minute, dist, unpack); !strings.HasPrefix(said, "gracchus 0.1.0 ") {
			t.Errorf("the program of the archive prints %q", said)
		}
	})
	t.Run("package", func(t *testing.T) {
		root := debian(t, "debian-systemd")
		shell(t, time.Minute, dist, `cp ./*.deb "$ROOT"`, "ROOT="+root)
		runWithSystemd(t, root, install+"\ngracchus consume greetings --exit | grep -x hello\necho done")
	})
	t.Run("image", func(t *testing.T) {
		runWithPodman(t, dist, `docker() { podman "$@"; }`+"\n"+start+`
podman exec kafka gracchus status --env --wait 30s
echo hello | "$1" produce greetings --bootstrap-server localhost:9092
test -d "$(podman volume inspect --format '{{.Mountpoint}}' kafka)/greetings-0"
echo done`, harness.Binary(t))
	})
}
