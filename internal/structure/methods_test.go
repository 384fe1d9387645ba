package structure

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The methods of a type are spread over many small files, so nobody notices when it grows. If this test
// fails, move a job with its state to a type of its own.
func TestNoTypeHasTooManyMethods(t *testing.T) {
	const limit = 43
	receiver := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)`)
	methods := map[string]int{}
	for _, pattern := range []string{
		"../../broker/*.go", "../../broker/internal/*/*.go", "../../broker/server/*.go", "../../storage/commitlog/*.go", "../../zkmeta/*.go", "../../group/*.go",
		"../../relay/*.go", "../../relay/*/*.go", "../../relay/*/*/*.go",
	} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: found %d files: %v", pattern, len(files), err)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range receiver.FindAllSubmatch(source, -1) {
				methods[strings.TrimPrefix(filepath.Dir(file), "../../")+"."+string(m[1])]++
			}
		}
	}
	if methods["broker.parts"] == 0 {
		t.Fatal("no method of parts was found")
	}
	for name, n := range methods {
		if n > limit {
			t.Errorf("%s has %d methods, want at most %d", name, n, limit)
		}
	}
}
