package structure

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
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
				t.Errorf("%s imports %s, which is not in a lower folder", from, to)
			}
		}
	}
}

// TestBinaryHasNoTestCode also covers the imports of libraries.
func TestBinaryHasNoTestCode(t *testing.T) {
	for path := range strings.FieldsSeq(goList(t, "-deps", ".")) {
		name, ours := strings.CutPrefix(path, module+"/")
		if topFolder(path) == "testing" || ours && isForTests(name) {
			t.Errorf("the binary imports %s, which is for tests", path)
		}
	}
}

// With a test file inside package broker, Go would compile the broker and the simulator a second time.
func TestBrokerHasOnlyExternalTests(t *testing.T) {
	if files := strings.TrimSpace(goList(t, "-f", `{{join .TestGoFiles " "}}`, "./broker")); files != "" {
		t.Errorf("use package broker_test in %s, or move the tested code to broker/internal", files)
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
	return strings.HasSuffix(name, "test") || strings.HasPrefix(name, "internal/testkit/") || name == "broker/simulator"
}

// listImports returns the module's packages, each with the packages of the module that it imports.
// The names are relative to the module.
func listImports(t *testing.T) map[string][]string {
	t.Helper()
	imports := map[string][]string{}
	for line := range strings.Lines(goList(t, "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./...")) {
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

// goList runs go list in the module's root, and returns its output.
func goList(t *testing.T, args ...string) string {
	t.Helper()
	watchSources(t)
	cmd := exec.Command("go", append([]string{"list"}, args...)...)
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return string(out)
}

// watchSources reads all folders, because the test cache does not know which files go list reads.
// With this, it drops its result when a file changes.
func watchSources(t *testing.T) {
	t.Helper()
	if err := filepath.WalkDir(root, func(string, fs.DirEntry, error) error { return nil }); err != nil {
		t.Fatal(err)
	}
}
