// Package stableapi tests the Go API that docs/reference/compatibility.md promises.
//
// The files in testdata list that API. A file with the name of a commit has the whole API of that
// commit. later.txt has what was added since. Nobody removes a line from these files.
package stableapi

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	module    = "github.com/gracchus-mq/gracchus/"
	laterFile = "testdata/later.txt"
)

// promised are the packages that other programs may import.
var promised = []string{module + "broker", module + "brokertest", module + "config"}

// opaque lists the packages whose types the API names without promising their fields. Programs may only compare
// config.Broker.Remote and config.Topic.MirrorLost with nil.
var opaque = []string{module + "config/remoteconfig", module + "config/mirrorconfig"}

// broken lists the promises that cannot be kept, because a later promise contradicts them.
var broken = []string{
	// c830785 promises the field Create, which is a slice.
	"comparable config.Topics",
}

var update = flag.Bool("update", false, "promise the exports that no file lists: add them to "+laterFile)

// TestPromisedAPI fails if a promised export is gone or has changed. It also fails for an export
// that nobody has listed, so that nothing is promised by accident.
func TestPromisedAPI(t *testing.T) {
	present := describe(t, promised)
	listed := readLists(t)
	for line, file := range listed {
		if !slices.Contains(present, line) && !slices.Contains(broken, line) {
			t.Errorf("%s promises this, but the program no longer has it:\n%s", file, line)
		}
	}
	unlisted := slices.DeleteFunc(present, func(line string) bool { return listed[line] != "" })
	switch {
	case len(unlisted) == 0:
	case *update:
		appendLines(t, laterFile, unlisted)
	default:
		t.Errorf("These exports are new. Hide them, or promise them for ever with go test ./internal/stableapi -update:\n%s",
			strings.Join(unlisted, "\n"))
	}
}

// readLists returns each promised line with the name of a file that has it.
func readLists(t *testing.T) map[string]string {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files with an earlier API, error %v; want at least one", len(files), err)
	}
	listed := map[string]string{}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(content)) {
			listed[strings.TrimSpace(line)] = filepath.Base(file)
		}
	}
	return listed
}

func appendLines(t *testing.T, file string, lines []string) {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, append(content, strings.Join(lines, "\n")+"\n"...), 0o644); err != nil {
		t.Fatal(err)
	}
}
