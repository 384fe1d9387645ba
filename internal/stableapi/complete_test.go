package stableapi

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// All of package brokertest is promised, so the list must also get each new export.
func TestListHasAllOfBrokertest(t *testing.T) {
	list, err := os.ReadFile("promised_test.go")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("../../brokertest/*.go")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			names = append(names, exportsOf(t, file)...)
		}
	}
	if len(names) == 0 {
		t.Fatal("found no export of brokertest")
	}
	for _, name := range names {
		if !regexp.MustCompile(`\.` + name + `\b`).Match(list) {
			t.Errorf("brokertest exports %s: hide it, or promise it in promised_test.go", name)
		}
	}
}

// exportsOf returns the names of the exported declarations, methods and fields of a file.
func exportsOf(t *testing.T, path string) (names []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.FileExports(file)
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Recv == nil || isExportedType(node.Recv.List[0].Type) {
				names = append(names, node.Name.Name)
			}
			return false
		case *ast.SelectorExpr: // a name of another package
			return false
		case *ast.Ident:
			if node.IsExported() {
				names = append(names, node.Name)
			}
		}
		return true
	})
	return names
}

func isExportedType(receiver ast.Expr) bool {
	return ast.IsExported(strings.TrimPrefix(types.ExprString(receiver), "*"))
}
