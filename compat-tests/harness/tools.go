package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// Repository returns the root folder of the project. The process must have started in this
// folder or below it.
func Repository() string {
	at, err := os.Getwd()
	if err != nil {
		panic(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(at, "compat-tests", "go.mod")); err == nil {
			return at
		}
		above := filepath.Dir(at)
		if above == at {
			panic("not in a checkout of the project, whose scripts and test data are needed: start it there")
		}
		at = above
	}
}

// unavailable is the exit code of scripts/fetch for tools that this machine cannot get.
const unavailable = 3

var fetched sync.Map

// Fetch gets a tool with scripts/fetch and returns its location. If the tool is unavailable,
// the test fails under CI=true and is skipped elsewhere.
func Fetch(t TB, what string) string {
	t.Helper()
	if location, found := fetched.Load(what); found {
		return location.(string)
	}
	cmd := exec.Command(filepath.Join(Repository(), "scripts", "fetch"), what)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err == nil {
		location := strings.TrimSpace(string(out))
		fetched.Store(what, location)
		return location
	}
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == unavailable && os.Getenv("CI") != "true" {
		reason := strings.TrimSpace(said.String())
		t.Skipf("%s", reason[strings.LastIndex(reason, "\n")+1:]) // scripts/test groups the tests by this line
	}
	t.Fatalf("scripts/fetch %s: %v\n%s", what, err, said.String())
	return ""
}

var build struct {
	once   sync.Once
	binary string
	err    error
	said   []byte
}

// Binary builds the broker once for all tests of the process. If GRACCHUS_BINARY names a built
// broker, Binary returns that one.
func Binary(t TB) string {
	t.Helper()
	build.once.Do(func() {
		if build.binary = os.Getenv("GRACCHUS_BINARY"); build.binary != "" {
			return
		}
		build.binary = filepath.Join(os.TempDir(), fmt.Sprint("gracchus-compat-tests-", os.Getuid()), "gracchus")
		cmd := exec.Command("go", "build", "-o", build.binary, ".")
		cmd.Dir = Repository()
		build.said, build.err = cmd.CombinedOutput()
	})
	if build.err != nil {
		t.Fatalf("go build: %v\n%s", build.err, build.said)
	}
	return build.binary
}

// NeedClone skips the test unless git can read the repository. A release has the name and the time of its commit.
func NeedClone(t TB) {
	t.Helper()
	if exec.Command("git", "-C", Repository(), "rev-parse", "HEAD").Run() != nil {
		t.Skipf("this needs git, and a clone that it can read")
	}
}

// Previous returns the broker of the previous release. It needs the history of the repository.
func Previous(t TB) string {
	t.Helper()
	return Fetch(t, "previous-release")
}

// Kafka returns a command of scripts/kafka.
func Kafka(t TB, args ...string) *exec.Cmd {
	t.Helper()
	Fetch(t, "kafka")
	return exec.Command(filepath.Join(Repository(), "scripts", "kafka"), args...)
}
