package stableapi

import (
	"bytes"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// describe lists what the packages export, and the module's types that this refers to, one
// declaration, field or method a line. An interface takes one line: whoever implements it needs
// exactly its methods. A struct that programs can compare with == gets a line that says so.
func describe(t *testing.T, packages []string) []string {
	imported := importPackages(t, packages)
	d := description{seen: map[*types.TypeName]bool{}}
	for _, path := range packages {
		p, err := imported.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range p.Scope().Names() {
			d.object(p.Scope().Lookup(name))
		}
	}
	slices.Sort(d.lines)
	return slices.Compact(d.lines)
}

// importPackages reads what the compiler has written about the packages.
func importPackages(t *testing.T, packages []string) types.Importer {
	// The test cache does not know what go list reads. It drops its result when a folder that
	// the test has read changes.
	if err := filepath.WalkDir("../..", func(string, fs.DirEntry, error) error { return nil }); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("go", append([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}}\t{{.Export}}"}, packages...)...).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(bytes.TrimSpace(out))) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "\t")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}

type description struct {
	lines []string
	seen  map[*types.TypeName]bool
}

func (d *description) add(format string, args ...any) {
	d.lines = append(d.lines, fmt.Sprintf(format, args...))
}

// object describes an exported declaration.
func (d *description) object(o types.Object) {
	if !o.Exported() {
		return
	}
	name := strings.TrimPrefix(o.Pkg().Path(), module) + "." + o.Name()
	switch o := o.(type) {
	case *types.Const:
		d.add("const %s %s = %v", name, d.text(o.Type()), o.Val())
	case *types.Var:
		d.add("var %s %s", name, d.text(o.Type()))
	case *types.Func:
		d.add("func %s%s", name, strings.TrimPrefix(d.text(o.Type()), "func"))
	case *types.TypeName:
		d.typeName(name, o)
	}
}

func (d *description) typeName(name string, o *types.TypeName) {
	if d.seen[o] {
		return
	}
	d.seen[o] = true
	underlying := o.Type().Underlying()
	if fields, isStruct := underlying.(*types.Struct); isStruct {
		d.add("type %s struct", name)
		if types.Comparable(o.Type()) {
			d.add("comparable %s", name)
		}
		for field := range fields.Fields() {
			if field.Exported() {
				d.add("field %s.%s %s", name, field.Name(), d.text(field.Type()))
			}
		}
	} else {
		d.add("type %s %s", name, d.text(underlying))
	}
	if types.IsInterface(underlying) {
		return
	}
	for method := range types.NewMethodSet(types.NewPointer(o.Type())).Methods() {
		if method.Obj().Exported() {
			d.add("method %s.%s%s", name, method.Obj().Name(), strings.TrimPrefix(d.text(method.Type()), "func"))
		}
	}
}

// text is a type without the names of parameters. It describes the module's types in it, too.
func (d *description) text(t types.Type) string {
	text := types.TypeString(withoutNames(t), func(p *types.Package) string { return strings.TrimPrefix(p.Path(), module) })
	d.visit(t)
	return text
}

// visit describes the named types of this module inside t.
func (d *description) visit(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if o := t.Obj(); o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), module) && !slices.Contains(opaque, o.Pkg().Path()) {
			d.object(o)
		}
	case *types.Pointer:
		d.visit(t.Elem())
	case *types.Slice:
		d.visit(t.Elem())
	case *types.Array:
		d.visit(t.Elem())
	case *types.Chan:
		d.visit(t.Elem())
	case *types.Map:
		d.visit(t.Key())
		d.visit(t.Elem())
	case *types.Signature:
		for v := range t.Params().Variables() {
			d.visit(v.Type())
		}
		for v := range t.Results().Variables() {
			d.visit(v.Type())
		}
	case *types.Interface:
		for method := range t.Methods() {
			d.visit(method.Type())
		}
	}
}

// withoutNames drops the names of parameters and results, which callers do not see.
func withoutNames(t types.Type) types.Type {
	switch t := t.(type) {
	case *types.Signature:
		return types.NewSignatureType(nil, nil, nil, unnamed(t.Params()), unnamed(t.Results()), t.Variadic())
	case *types.Interface:
		var methods []*types.Func
		for m := range t.Methods() {
			methods = append(methods, types.NewFunc(token.NoPos, m.Pkg(), m.Name(), withoutNames(m.Type()).(*types.Signature)))
		}
		return types.NewInterfaceType(methods, nil).Complete()
	}
	return t
}

func unnamed(tuple *types.Tuple) *types.Tuple {
	var all []*types.Var
	for v := range tuple.Variables() {
		all = append(all, types.NewParam(token.NoPos, v.Pkg(), "", withoutNames(v.Type())))
	}
	return types.NewTuple(all...)
}
