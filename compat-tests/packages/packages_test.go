// Package packages tests what scripts/release builds: the Debian package in a fresh Debian, and the
// container image without a container engine. Most tests need root.
package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// buildLimit is the time limit of a build, also with empty caches on a busy machine.
const buildLimit = 20 * time.Minute

// needNamespaces skips the test unless it may have its own mounts, network and processes.
func needNamespaces(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 || exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "true").Run() != nil {
		t.Skip("this needs root with the right to create namespaces")
	}
}

// cgo returns the CGO_ENABLED of the tests. A release with the same value compiles nothing again.
func cgo(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(harness.Run(t, time.Minute, exec.Command("go", "env", "CGO_ENABLED")))
}

// release builds parts of a release and returns the folder that has them.
func release(t *testing.T, version string, parts ...string) string {
	t.Helper()
	harness.NeedClone(t)
	cmd := exec.Command(filepath.Join(harness.Repository(), "scripts", "release"), append([]string{version}, parts...)...)
	dist := t.TempDir()
	cmd.Env = append(os.Environ(), "PLATFORMS=linux-"+runtime.GOARCH, "DIST="+dist)
	// The test downloads no other Go.
	cmd.Env = append(cmd.Env, "GOTOOLCHAIN=local")
	if !slices.Contains(parts, "images") { // they have no C library
		cmd.Env = append(cmd.Env, "CGO_ENABLED="+cgo(t))
	}
	harness.Run(t, buildLimit, cmd)
	return dist
}

// run runs a script of testdata in another root folder, with its own processes, network and mounts. All of
// them end with the script. user is its number. The test fails unless the last line is "done".
func run(t *testing.T, root, user, script string) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", script))
	if err != nil {
		t.Fatal(err)
	}
	const enter = `ip link set lo up && mount -t proc proc "$1/proc" && mount -t tmpfs tmpfs "$1/dev" &&
		mknod -m 666 "$1/dev/null" c 1 3 && mknod -m 666 "$1/dev/urandom" c 1 9 && exec chroot --userspec="$2:0" --groups=0 "$1" /bin/sh -ec "$3"`
	cmd := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-c", enter, "sh", root, user, string(content))
	cmd.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/", "LANG=C.UTF-8"}
	said := harness.Run(t, 2*time.Minute, cmd)
	if !strings.HasSuffix(said, "done\n") {
		t.Errorf("%s did not come to its end:\n%s", script, said)
	}
}

// debian returns the folder of a fresh Debian. kind is debian or debian-systemd.
func debian(t *testing.T, kind string) string {
	t.Helper()
	needNamespaces(t)
	harness.Fetch(t, "ip")
	root := t.TempDir()
	harness.Run(t, time.Minute, exec.Command("tar", "-xf", harness.Fetch(t, kind), "-C", root))
	return root
}

// debianPackages puts two versions of the package into a folder: gracchus-1.0.0.deb and gracchus-1.0.1.deb.
func debianPackages(t *testing.T, folder string) {
	t.Helper()
	for _, version := range []string{"1.0.0", "1.0.1"} {
		built, err := filepath.Glob(filepath.Join(release(t, version, "packages"), "*.deb"))
		if err != nil || len(built) != 1 {
			t.Fatalf("the release has the packages %v, error %v", built, err)
		}
		if err := os.Rename(built[0], filepath.Join(folder, "gracchus-"+version+".deb")); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDebianPackage installs, starts, upgrades, removes and purges the package.
func TestDebianPackage(t *testing.T) {
	root := debian(t, "debian")
	debianPackages(t, root)
	run(t, root, "0", "debian.sh")
}

// TestService checks the systemd unit: that systemd understands it, and that little is left to an attacker
// who has taken over the broker.
func TestService(t *testing.T) {
	unit := filepath.Join(t.TempDir(), "gracchus.service")
	content, err := os.ReadFile(filepath.Join(harness.Repository(), "scripts", "packaging", "gracchus.service"))
	if err != nil {
		t.Fatal(err)
	}
	// The program and the manual page are not installed here.
	text := strings.NewReplacer("/usr/bin/gracchus", "/bin/true", "man:gracchus(1) ", "").Replace(string(content))
	if err := os.WriteFile(unit, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	analyze := harness.Fetch(t, "systemd")
	if said := harness.Run(t, time.Minute, exec.Command(analyze, "verify", unit)); said != "" {
		t.Errorf("systemd-analyze verify: %s", said)
	}
	const worst = "20" // tenths; 10.0 is a service without any protection
	harness.Run(t, time.Minute, exec.Command(analyze, "security", "--no-pager", "--offline=true", "--threshold="+worst, unit))
}

// TestImage starts the files of the container image as tools for tests start Kafka's images.
func TestImage(t *testing.T) {
	needNamespaces(t)
	if system, _ := os.ReadFile("/etc/os-release"); !regexp.MustCompile(`(?m)^ID="?debian"?$`).Match(system) {
		t.Skip("this needs Debian, whose packages have the files of the image")
	}
	harness.Fetch(t, "ip")
	context, root := filepath.Join(t.TempDir(), "context"), t.TempDir()
	program := filepath.Join(t.TempDir(), "gracchus")
	flags := "-s -w"
	if cgo(t) == "1" { // the image has no C library
		flags += " -linkmode=external -extldflags=-static"
	}
	build := exec.Command("go", "build", "-ldflags", flags, "-o", program, ".")
	build.Dir = harness.Repository()
	harness.Run(t, buildLimit, build)
	harness.Run(t, 2*time.Minute, exec.Command(filepath.Join(harness.Repository(), "scripts", "lib", "image-files"), runtime.GOARCH, program, context))
	harness.Run(t, time.Minute, exec.Command("cp", "-a", context+"/system/.", root))
	harness.Run(t, time.Minute, exec.Command("sh", "-ec", `chown -R 1000:0 "$1/user" && cp -a "$1/user/." "$2" && chown 0 "$2" "$2/etc" "$2/home" "$2/var" "$2/var/lib" &&
		chmod 1777 "$2/tmp" && install -d -o 1001 -m 755 "$2/of-bitnami"`, "sh", context, root))
	if err := os.Symlink("/tmp/testcontainers_start.sh", filepath.Join(root, "usr", "sbin", "testcontainers_start.sh")); err != nil {
		t.Fatal(err)
	}
	writeStores(t, filepath.Join(root, "etc", "kafka", "secrets"))
	run(t, root, "1000", "image.sh")
}
