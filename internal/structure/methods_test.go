package structure

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	maxMethods       = 60
	strictMaxMethods = 43
)

// strictFolders are the patterns of the folders in which strictMaxMethods applies.
var strictFolders = []string{
	"broker", "broker/console", "broker/internal/*", "broker/server", "cluster/controller", "group",
	"relay", "relay/*", "relay/*/*", "replica", "storage", "storage/commitlog", "zkmeta",
}

// The methods of a type are spread over many small files, so nobody notices when it grows. If this test
// fails, move a job with its state to a type of its own.
func TestNoTypeHasTooManyMethods(t *testing.T) {
	methods := countMethods(t)
	if methods[typeName{"broker", "parts"}] == 0 {
		t.Fatal("no method of broker.parts was found")
	}
	for typ, n := range methods {
		limit := maxMethods
		if slices.ContainsFunc(strictFolders, typ.isIn) {
			limit = strictMaxMethods
		}
		if n > limit {
			t.Errorf("%s.%s has %d methods, want at most %d", typ.folder, typ.name, n, limit)
		}
	}
}

type typeName struct{ folder, name string }

func (n typeName) isIn(pattern string) bool {
	matches, _ := path.Match(pattern, n.folder) // the patterns are valid
	return matches
}

// countMethods counts the methods of each type in the repository. It skips test files.
func countMethods(t *testing.T) map[typeName]int {
	t.Helper()
	receiver := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)`)
	repository := os.DirFS(root)
	methods := map[typeName]int{}
	err := fs.WalkDir(repository, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(repository, file)
		for _, match := range receiver.FindAllSubmatch(source, -1) {
			methods[typeName{path.Dir(file), string(match[1])}]++
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return methods
}
