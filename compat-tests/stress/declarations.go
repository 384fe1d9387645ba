package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"regexp"
	"slices"
)

// A declaration is a function, method, type, variable or constant at the top level of a test file.
type declaration struct {
	name   string
	source string          // its text, without the comment above it
	uses   map[string]bool // all identifiers in its text
	isTest bool
}

// testName matches the functions that go test runs, and TestMain. A fuzz target runs its stored inputs.
var testName = regexp.MustCompile(`^(Test|Fuzz|Example)(\P{Ll}|$)`)

// declarationsOf parses files. It takes what it can from a file with syntax errors: an old commit may have one, and the
// compiler reports a current one.
func declarationsOf(contents map[string][]byte) []declaration {
	var all []declaration
	for _, path := range slices.Sorted(maps.Keys(contents)) {
		all = append(all, declarationsOfFile(contents[path])...)
	}
	return all
}

func declarationsOfFile(content []byte) []declaration {
	positions := token.NewFileSet()
	file, _ := parser.ParseFile(positions, "", content, parser.SkipObjectResolution)
	var all []declaration
	add := func(name *ast.Ident, node ast.Node, isTest bool) {
		from := positions.Position(node.Pos()).Offset
		to := max(from, positions.Position(node.End()).Offset) // an unfinished declaration may have no end
		all = append(all, declaration{name: name.Name, source: string(content[from:to]), uses: identifiersIn(node), isTest: isTest})
	}
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			name := decl.Name.Name
			add(decl.Name, decl, decl.Recv == nil && name != "TestMain" && testName.MatchString(name))
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				for _, name := range namesOf(spec) {
					add(name, spec, false)
				}
			}
		}
	}
	return all
}

func namesOf(spec ast.Spec) []*ast.Ident {
	switch spec := spec.(type) {
	case *ast.TypeSpec:
		return []*ast.Ident{spec.Name}
	case *ast.ValueSpec:
		return spec.Names
	}
	return nil // an import
}

func identifiersIn(node ast.Node) map[string]bool {
	names := map[string]bool{}
	for child := range ast.Preorder(node) {
		if identifier, ok := child.(*ast.Ident); ok && identifier.Name != "_" {
			names[identifier.Name] = true
		}
	}
	return names
}

// changedNames returns the names of the declarations that are new or different afterwards.
func changedNames(before, after []declaration) []string {
	old := map[string]bool{}
	for _, d := range before {
		old[d.source] = true
	}
	var names []string
	for _, d := range after {
		if !old[d.source] {
			names = append(names, d.name)
		}
	}
	return names
}

// withUsers returns the names, and those of all declarations that use one of them, directly or through others. It
// compares only names and no types, so it may return too many.
func withUsers(names []string, all []declaration) map[string]bool {
	found := map[string]bool{}
	queue := slices.Clone(names)
	for len(queue) > 0 {
		name := queue[0]
		queue = queue[1:]
		if found[name] {
			continue
		}
		found[name] = true
		for _, d := range all {
			if d.uses[name] {
				queue = append(queue, d.name)
			}
		}
	}
	return found
}
