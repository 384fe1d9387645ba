package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestSameBytes builds a release from one commit in two checkouts. They differ in their folder, umask, time zone and
// the times of their files. With RELEASE_ALL=1, it also builds the packages and the image, and compiles without C
// as a real release does.
func TestSameBytes(t *testing.T) {
	const version = "1.2.0-rc1"
	harness.NeedClone(t)
	t.Setenv("PATH", filepath.Dir(harness.Fetch(t, "helm"))+":"+os.Getenv("PATH"))
	parts, withC, wantFiles := "archives chart", cgo(t), 2
	if harness.FromEnvironment(t, "RELEASE_ALL", 0) > 0 {
		parts, withC, wantFiles = parts+" packages images", "0", 5
	}
	folder := t.TempDir()
	shell := func(script string) string {
		t.Helper()
		cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
		cmd.Dir = folder
		cmd.Env = append(os.Environ(), "REPOSITORY="+harness.Repository(), "PLATFORMS=linux-"+runtime.GOARCH, "CGO_ENABLED="+withC,
			"GOTOOLCHAIN=local", "version="+version, "parts="+parts)
		return harness.Run(t, 30*time.Minute, cmd)
	}
	// The commit has the working tree as it is now. Tests and their data do not go into a release.
	commit := shell(`mkdir first
		git -C "$REPOSITORY" ls-files -z --cached --others --exclude-standard -- . ':!compat-tests' ':!*_test.go' ':!*/testdata/*' |
			tar -C "$REPOSITORY" --null --ignore-failed-read -T - -c 2>/dev/null | tar -C first -x
		git -C first init -q
		git -C first add .
		GIT_COMMITTER_DATE=2020-02-02T02:02:02Z git -C first -c user.name=test -c user.email=test@example.org commit -q --no-gpg-sign -m test
		(umask 077 && git clone -q first "the second")
		git -C first rev-parse HEAD`)[:12]
	shell(`first/scripts/release $version $parts &
		(umask 077 && TZ=Asia/Tokyo "the second/scripts/release" $version $parts)
		wait $!`)

	first, second := shell(`cat first/dist/SHA256SUMS`), shell(`cat "the second/dist/SHA256SUMS"`)
	if first != second {
		t.Errorf("the checksums differ:\n%s\n%s", first, second)
	}
	if strings.Count(first, "\n") != wantFiles {
		t.Errorf("the release has these checksums, want %d:\n%s", wantFiles, first)
	}
	// The builds run at the same time, so their files may agree although they have the time of the build.
	if recent := shell(`for file in first/dist/*linux*.tar.gz first/dist/*.tgz; do tar --utc -tvf $file; done | grep -v ' 2020-02-02 ' || true
		find first/dist -name '*.deb' -exec env TZ=UTC dpkg-deb -c {} ';' | grep -v ' 2020-02-02 ' || true`); recent != "" {
		t.Errorf("these files do not have the time of the commit:\n%s", recent)
	}
	said := shell(`tar -xf first/dist/*linux*.tar.gz && gracchus-*/gracchus version`)
	if want := "gracchus " + version + " (" + runtime.Version() + ", commit " + commit + "), "; !strings.HasPrefix(said, want) {
		t.Errorf("the program says %q, want %q", said, want)
	}
	chart := shell(`helm show chart first/dist/*.tgz`)
	if !strings.Contains(chart, "\nversion: "+version+"\n") || !strings.Contains(chart, "\nappVersion: "+version+"\n") {
		t.Errorf("the chart lacks the version of the release:\n%s", chart)
	}
}
