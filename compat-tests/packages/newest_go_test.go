package packages

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestReleaseAsksForTheNewestGo gives scripts/release a module proxy in a folder. The proxy lists releases of Go, but does not have
// their files. So the script fails, and its error shows which one it has chosen.
func TestReleaseAsksForTheNewestGo(t *testing.T) {
	t.Parallel()
	harness.NeedClone(t)
	own := runtime.Version()
	newestPatch := own[:strings.LastIndex(own, ".")] + ".99"
	proxy := proxyThatLists(t, own, newestPatch, "go1.99.0")

	release := exec.Command(filepath.Join(harness.Repository(), "scripts", "release"), "0.1.0", "archives")
	release.Env = append(os.Environ(), "GOPROXY=file://"+proxy, "GOTOOLCHAIN=auto", "PLATFORMS=linux-"+runtime.GOARCH, "DIST="+t.TempDir())
	output, err := release.CombinedOutput()
	if err == nil {
		t.Fatalf("the script has built with %s:\n%s", own, output)
	}
	if !strings.Contains(string(output), "downloading "+newestPatch+" ") {
		t.Errorf("the script did not ask for %s:\n%s", newestPatch, output)
	}
}

// proxyThatLists returns the folder of a module proxy that knows these releases of Go.
func proxyThatLists(t *testing.T, releases ...string) string {
	t.Helper()
	proxy := t.TempDir()
	files := map[string]string{}
	for _, release := range releases {
		version := fmt.Sprintf("v0.0.1-%s.linux-amd64", release) // the go command looks up this platform on every host
		files["list"] += version + "\n"
		files[version+".info"] = fmt.Sprintf(`{"Version": %q}`, version)
	}
	folder := filepath.Join(proxy, "golang.org", "toolchain", "@v")
	if err := os.MkdirAll(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return proxy
}
