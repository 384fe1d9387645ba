package structure

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// libraryTexts lists the files that match the errors of a library, because it has no types for them.
var libraryTexts = map[string]string{
	"admin/declared/yaml.go":         "the YAML parser",
	"admin/schemas/protobuf_text.go": "protocompile",
	"cli/cmdline/usage.go":           "cobra",
	"cli/connect/old_broker.go":      "kgo",
}

// textFields hold sentences: those of a broker's response, and those of a problem.
var textFields = []string{"ErrorMessage", "ErrMessage", "What", "Do"}

// matchers are the functions of strings and regexp that tell whether a text has some words.
var matchers = []string{"Contains", "HasPrefix", "HasSuffix", "Index", "EqualFold", "CutPrefix", "CutSuffix", "MatchString", "FindStringSubmatch"}

// A better wording must not change what the program does. Errors and advice have types, and admin/explain gives types to
// the messages of brokers. This test follows a text through the variables of one function, but not through calls.
func TestNoDecisionByEnglishText(t *testing.T) {
	files := token.NewFileSet()
	matching := map[string]bool{}
	for _, folder := range []string{"admin", "cli", "console"} {
		err := filepath.WalkDir(filepath.Join(root, folder), func(path string, _ fs.DirEntry, err error) error {
			name := strings.TrimPrefix(filepath.ToSlash(path), root+"/")
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "admin/explain/") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for _, at := range textMatches(file) {
				matching[name] = true
				if libraryTexts[name] == "" {
					t.Errorf("%s:%d decides by the text of an error or a problem: use a type, or add a cause to admin/explain", name, files.Position(at).Line)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for name := range libraryTexts {
		if !matching[name] {
			t.Errorf("%s matches no text: remove it from libraryTexts", name)
		}
	}
}

// textMatches returns the places that look for words in the text of an error or a problem.
func textMatches(file *ast.File) (places []token.Pos) {
	for _, declaration := range file.Decls {
		texts := sentences{}
		ast.Inspect(declaration, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.AssignStmt:
				texts.follow(n)
			case *ast.CallExpr:
				if slices.Contains(matchers, calledName(n)) && len(n.Args) > 0 && texts.has(n.Args[0]) {
					places = append(places, n.Pos())
				}
			case *ast.BinaryExpr:
				literal, isLiteral := n.Y.(*ast.BasicLit)
				if (n.Op == token.EQL || n.Op == token.NEQ) && isLiteral && literal.Value != `""` && texts.has(n.X) {
					places = append(places, n.Pos())
				}
			}
			return true
		})
	}
	return places
}

// sentences has the variables of a function that hold such a text.
type sentences map[string]bool

func (s sentences) follow(assignment *ast.AssignStmt) {
	variable, isVariable := assignment.Lhs[0].(*ast.Ident)
	if isVariable && s.has(assignment.Rhs[0]) {
		s[variable.Name] = true
	}
}

// has reports whether an expression is such a text, or a part of one.
func (s sentences) has(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return s[e.Name]
	case *ast.StarExpr:
		return s.has(e.X)
	case *ast.SelectorExpr:
		return slices.Contains(textFields, e.Sel.Name)
	case *ast.CallExpr:
		name := calledName(e)
		if len(e.Args) == 0 {
			return name == "Error"
		}
		keepsText := strings.HasPrefix(name, "Trim") || name == "Cut" || name == "ToLower" || name == "OrEmpty"
		return keepsText && s.has(e.Args[0])
	}
	return false
}

// calledName returns the name after the dot in a call, or "".
func calledName(call *ast.CallExpr) string {
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	return selector.Sel.Name
}
