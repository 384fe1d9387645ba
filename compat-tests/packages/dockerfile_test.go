package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestDockerfile checks that the Dockerfile ends with the instructions from which scripts/release builds the image.
func TestDockerfile(t *testing.T) {
	lastStage := func(name string) string {
		content, err := os.ReadFile(filepath.Join(harness.Repository(), name))
		if err != nil {
			t.Fatal(err)
		}
		_, stage, found := strings.Cut(string(content), "\nFROM scratch\n")
		if !found {
			t.Fatalf("%s has no line FROM scratch", name)
		}
		return stage
	}
	got := strings.NewReplacer(" --from=build", "", " /image/", " ").Replace(lastStage("Dockerfile"))
	if want := lastStage("scripts/packaging/image/Containerfile"); got != want {
		t.Errorf("the Dockerfile builds\n%s\nand a release builds\n%s", got, want)
	}
}

// TestPodmanDockerfile builds the image as docs/start/install.md says for a machine without Debian, and runs it.
// The test uses no registry. A fresh Debian with this machine's Go, caches and settings of apt stands for Go's image.
func TestPodmanDockerfile(t *testing.T) {
	const prepare = `podman import --quiet --change "ENV PATH=/usr/local/go/bin:/usr/sbin:/usr/bin:/sbin:/bin" --change "ENV HOME=/root" \
	"$1" "$(awk '$1 == "FROM" { print $2; exit }' Dockerfile)"
go mod download
docker() {
	set -- "${@/#--pull/--pull=never}"
	podman "$1" --pull=never --network host --layers=false --volume "$(go env GOROOT):/usr/local/go:ro" \
		--volume "$(go env GOMODCACHE):/root/go/pkg/mod" --volume "$(go env GOCACHE):/root/.cache/go-build" \
		--volume /etc/apt/apt.conf.d:/etc/apt/apt.conf.d:ro "${@:2}"
}
`
	env, folder := podmanEnvironment(t), t.TempDir()
	script := prepare + strings.Join(harness.Page(t, "docs/start/install.md").Blocks("TestPodmanDockerfile"), "\n") +
		"\n" + `podman save --quiet --output "$2/image.tar" gracchus:0.1.0`
	build := exec.Command("unshare", "--mount", "bash", "-ec", script, "bash", harness.Fetch(t, "debian-apt"), folder)
	build.Dir, build.Env = harness.Repository(), env
	harness.Run(t, 15*time.Minute, build)

	runWithPodman(t, folder, `podman load --input image.tar
podman run --detach --name kafka gracchus:0.1.0
podman exec kafka gracchus status --env --wait 30s
podman exec kafka sh -ec 'echo hello | gracchus produce greetings; kafka-topics --bootstrap-server localhost:9092 --list | grep -x greetings'
echo done`)
}
