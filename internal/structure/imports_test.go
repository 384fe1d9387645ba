package structure

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	module = "github.com/gracchus-mq/gracchus"
	root   = "../.."
)

// TestImportsPointOneWay checks the imports of every package. Test files may import what they need.
func TestImportsPointOneWay(t *testing.T) {
	imports := listImports(t)
	folderDepth := depths(folders)
	packageDepth := depths(layers)
	for name := range packageDepth {
		if _, exists := imports[name]; !exists {
			t.Errorf("order_test.go lists %s, which is no package", name)
		}
	}
	for from, imported := range imports {
		if packageDepth[from] == 0 || folderDepth[topFolder(from)] == 0 {
			t.Errorf("%s has no place in the import order: give it one in order_test.go and in docs/ARCHITECTURE.md", from)
			continue
		}
		for _, to := range imported {
			switch {
			case isForTests(to) && !isForTests(from):
				t.Errorf("%s imports %s, which is for tests", from, to)
			case topFolder(to) == topFolder(from):
				if packageDepth[to] <= packageDepth[from] {
					t.Errorf("%s imports %s, which is not in a lower layer", from, to)
				}
			case folderDepth[topFolder(to)] <= folderDepth[topFolder(from)]:
				if !slices.Contains(promisedUpward[topFolder(from)], to) {
					t.Errorf("%s imports %s, which is not in a lower folder", from, to)
				}
			}
		}
	}
}

// TestDocsShowTheImportOrder compares the order in docs/ARCHITECTURE.md with the one that is tested.
func TestDocsShowTheImportOrder(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs/ARCHITECTURE.md"))
	if err != nil {
		t.Fatal(err)
	}
	var steps []string
	for _, line := range folders[1:] {
		steps = append(steps, strings.ReplaceAll(line, " ", ", "))
	}
	want := strings.Join(steps, " → ")
	if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), want) {
		t.Errorf("docs/ARCHITECTURE.md lacks this order:\n%s", want)
	}
}

// depths returns the number of the line of each name, starting at 1.
func depths(lines []string) map[string]int {
	depth := map[string]int{}
	for i, line := range lines {
		for name := range strings.FieldsSeq(line) {
			depth[name] = i + 1
		}
	}
	return depth
}

func topFolder(name string) string {
	folder, _, _ := strings.Cut(name, "/")
	return folder
}

func isForTests(name string) bool {
	return strings.HasSuffix(name, "test") || strings.HasPrefix(name, "internal/testkit/")
}

// listImports returns the module's packages, each with the packages of the module that it imports.
// The names are relative to the module.
func listImports(t *testing.T) map[string][]string {
	t.Helper()
	watchSources(t)
	cmd := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./...")
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	imports := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		var names []string
		for path := range strings.FieldsSeq(line) {
			if path == module {
				names = append(names, ".")
			} else if name, ours := strings.CutPrefix(path, module+"/"); ours {
				names = append(names, name)
			}
		}
		imports[names[0]] = names[1:]
	}
	return imports
}

// watchSources reads all folders, because the test cache does not know which files go list reads.
// With this, it drops its result when a file changes.
func watchSources(t *testing.T) {
	t.Helper()
	if err := filepath.WalkDir(root, func(string, fs.DirEntry, error) error { return nil }); err != nil {
		t.Fatal(err)
	}
}
