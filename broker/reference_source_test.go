package broker_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// notExposed lists the texts in the writers of metrics that are no part of a family's name, help or label names.
var notExposed = []string{"unknown", "other", "IpExt: ", "%s_sum %v\n%s_count %d\n"}

// checkSourceIsExposed finds the families and labels that exposeAllMetrics misses, because they need a state that it does not
// reach. Each text in a function that writes metrics must be a part of the exposed metrics. So must each text in the constants
// and tables that the function uses.
func checkSourceIsExposed(t *testing.T, exposed string) {
	files, writers := token.NewFileSet(), 0
	for _, dir := range packagesWithMetrics(t) {
		functions, globals := parseDeclarations(t, files, dir)
		var check func(ast.Node) bool
		check = func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.SelectorExpr:
				ast.Inspect(node.X, check) // the name after the dot is no global of this package
				return false
			case *ast.Ident:
				value := globals[node.Name]
				if delete(globals, node.Name); value != nil {
					ast.Inspect(value, check)
				}
			case *ast.BasicLit:
				text, _ := strconv.Unquote(node.Value)
				isPath := strings.HasPrefix(text, "/") // in /proc, or in package runtime/metrics
				if node.Kind == token.STRING && !isPath && !slices.Contains(notExposed, text) && !strings.Contains(exposed, text) {
					t.Errorf("%v: the metrics lack %q: extend exposeAllMetrics, or notExposed", files.Position(node.Pos()), text)
				}
			}
			return true
		}
		for _, f := range functions {
			ast.Inspect(f, func(node ast.Node) bool {
				if !writesMetrics(node) {
					return true
				}
				writers++
				ast.Inspect(node, check)
				return false
			})
		}
	}
	if writers == 0 {
		t.Error("the source has no function that writes metrics")
	}
}

// writesMetrics reports whether a node is a function that gets a *metrics.Writer, or a call that begins a family.
func writesMetrics(node ast.Node) bool {
	var signature *ast.FuncType
	switch node := node.(type) {
	case *ast.FuncDecl:
		signature = node.Type
	case *ast.FuncLit:
		signature = node.Type
	case *ast.CallExpr:
		method, ok := node.Fun.(*ast.SelectorExpr)
		return ok && len(node.Args) >= 3 && slices.Contains([]string{"Family", "Gauge", "Counter"}, method.Sel.Name)
	default:
		return false
	}
	return slices.ContainsFunc(signature.Params.List, func(p *ast.Field) bool { return types.ExprString(p.Type) == "*metrics.Writer" })
}

// packagesWithMetrics returns the folders of the module in which a file imports package metrics.
func packagesWithMetrics(t *testing.T) (dirs []string) {
	err := filepath.WalkDir("..", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != ".." && (entry.Name()[0] == '.' || entry.Name() == "testdata" || entry.Name() == "compat-tests"):
			return filepath.SkipDir
		case !isProductFile(name) || slices.Contains(dirs, filepath.Dir(name)):
			return nil
		}
		source, err := os.ReadFile(name)
		if strings.Contains(string(source), `/internal/telemetry/metrics"`) {
			dirs = append(dirs, filepath.Dir(name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return dirs
}

func isProductFile(name string) bool {
	return strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
}

// parseDeclarations returns the functions of a package, and the values of its constants and variables by name.
func parseDeclarations(t *testing.T, files *token.FileSet, dir string) (functions []*ast.FuncDecl, globals map[string]ast.Expr) {
	globals = map[string]ast.Expr{}
	names, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !isProductFile(name) }) {
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				functions = append(functions, node)
				return false
			case *ast.ValueSpec:
				for i, value := range node.Values {
					globals[node.Names[i].Name] = value
				}
				return false
			}
			return true
		})
	}
	return functions, globals
}
