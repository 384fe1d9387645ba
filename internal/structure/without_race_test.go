package structure

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const withoutRaceList = "scripts/lib/test/without-race.txt"

// goroutineStarters are the names of functions and methods of Go and of libraries that start goroutines.
var goroutineStarters = []string{
	"Go", "AfterFunc", "Parallel", "RunParallel", "Serve",
	"kgo.NewClient", "httptest.NewServer", "httptest.NewTLSServer", "httptest.NewUnstartedServer",
}

// scripts/test runs the listed packages without the race detector, so it would miss their data races.
func TestPackagesWithoutRaceStartNoGoroutines(t *testing.T) {
	list, err := os.ReadFile(filepath.Join(root, withoutRaceList))
	if err != nil {
		t.Fatal(err)
	}
	search := goroutineSearch{t, map[string]string{}}
	for line := range strings.Lines(string(list)) {
		line, _, _ = strings.Cut(line, "#")
		folder := strings.TrimSpace(line)
		if folder == "" {
			continue
		}
		if !slices.ContainsFunc(goFiles(folder), isTestFile) {
			t.Errorf("%s lists %s, which is no package with tests", withoutRaceList, folder)
		} else if where := search.inFiles(folder, goFiles(folder)); where != "" {
			t.Errorf("remove %s from %s, because it may start goroutines: %s", folder, withoutRaceList, where)
		}
	}
}

// goroutineSearch finds a place that may start a goroutine. That is a go statement, a call of one of goroutineStarters,
// or a call of any function of a package of this module that has such a place. Its methods return "" if there is none.
type goroutineSearch struct {
	t     *testing.T
	found map[string]string // the results of inPackage
}

// inPackage searches a package without its tests.
func (s goroutineSearch) inPackage(folder string) string {
	if _, known := s.found[folder]; !known {
		s.found[folder] = s.inFiles(folder, slices.DeleteFunc(goFiles(folder), isTestFile))
	}
	return s.found[folder]
}

func (s goroutineSearch) inFiles(folder string, files []string) string {
	for _, file := range files {
		positions := token.NewFileSet()
		tree, err := parser.ParseFile(positions, file, nil, parser.SkipObjectResolution)
		if err != nil {
			s.t.Fatal(err)
		}
		imported := importedFolders(tree)
		for node := range ast.Preorder(tree) {
			if what := s.inNode(node, folder, imported); what != "" {
				return fmt.Sprintf("%s/%s:%d %s", folder, filepath.Base(file), positions.Position(node.Pos()).Line, what)
			}
		}
	}
	return ""
}

func (s goroutineSearch) inNode(node ast.Node, folder string, imported map[string]string) string {
	switch node := node.(type) {
	case *ast.GoStmt:
		return "has a go statement"
	case *ast.CallExpr:
		called, ok := node.Fun.(*ast.SelectorExpr)
		if !ok {
			return ""
		}
		name := types.ExprString(called)
		if slices.Contains(goroutineStarters, name) || slices.Contains(goroutineStarters, called.Sel.Name) {
			return "calls " + name
		}
		if other := imported[types.ExprString(called.X)]; other != "" && other != folder {
			if where := s.inPackage(other); where != "" {
				return fmt.Sprintf("calls %s, and %s", name, where)
			}
		}
	}
	return ""
}

// importedFolders returns the packages of this module that a file imports, by their names in the file.
func importedFolders(file *ast.File) map[string]string {
	folders := map[string]string{}
	for _, spec := range file.Imports {
		if folder, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/"); ours {
			name := path.Base(folder)
			if spec.Name != nil {
				name = spec.Name.Name
			}
			folders[name] = folder
		}
	}
	return folders
}

func goFiles(folder string) []string {
	files, _ := filepath.Glob(filepath.Join(root, folder, "*.go")) // a bad pattern matches nothing
	return files
}

func isTestFile(file string) bool { return strings.HasSuffix(file, "_test.go") }
