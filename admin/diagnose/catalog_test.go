package diagnose

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/reference"
)

const pageIntro = "# Checks of doctor\n\n" +
	"`gracchus doctor` and the console's page “Problems” make these checks. `gracchus check-migration` makes those of the last two sections.\n" +
	"[commands.md](commands.md#gracchus-doctor) has the flags and the exit codes.\n\n" +
	"A **failure** keeps somebody from producing or consuming now, or would do so after a migration. A **warning** can become a failure.\n" +
	"Each message names its case and the next step. This page has the general rule.\n\n" +
	"With `--json`, `good` lists what is fine, `skipped` what could not be checked, and `problems` the rest. A problem has these fields:\n\n"

func TestReferencePage(t *testing.T) {
	var page strings.Builder
	page.WriteString(pageIntro + reference.Header("Field", "Meaning"))
	page.WriteString(reference.Row("`check`", "The id from this page. Ids do not change, so scripts can use them."))
	page.WriteString(reference.Row("`level`", "`failure` or `warning`."))
	page.WriteString(reference.Row("`what`, `do`", "The message: what is wrong, and what to do."))
	page.WriteString(reference.Row("`affected`, `total`",
		"The first 20 partitions, topics or groups that have the problem, and the number of all. They are missing if `what` names everything."))
	for _, s := range catalog {
		page.WriteString("\n## " + s.title + "\n\n")
		if s.intro != "" {
			page.WriteString(s.intro + "\n\n")
		}
		page.WriteString(reference.Header("Check", "Level", "What it finds", "What to do"))
		for _, e := range s.entries {
			var levels []string
			for _, level := range e.levels {
				levels = append(levels, string(level))
			}
			page.WriteString(reference.Row("`"+e.check.id+"`", strings.Join(levels, " or "), e.finds, e.do))
		}
	}
	reference.Check(t, "doctor.md", page.String())
}

func TestCheckIsAStringInJSON(t *testing.T) {
	for id, known := range map[string]bool{"full-disk": true, "of-a-later-release": false} {
		want := `{"level":"warning","check":"` + id + `","what":"","do":""}`
		var p Problem
		if err := json.Unmarshal([]byte(want), &p); err != nil || (p.Check == CheckFullDisk) != known {
			t.Errorf("%s is read as %+v, %v", want, p, err)
		}
		if got, err := json.Marshal(p); err != nil || string(got) != want {
			t.Errorf("%s is written as %s, %v", want, got, err)
		}
	}
}

// The compiler keeps other packages from making a Check. This test reads the source of this package for the rest:
// each entry is reported, and each problem has a check of the catalog.
func TestCatalogMatchesTheCode(t *testing.T) {
	var declared []string
	reported := map[string]bool{}
	files := token.NewFileSet()
	names, _ := filepath.Glob("*.go") // the pattern is valid
	for _, name := range names {
		if name == "catalog.go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		inCatalog := strings.HasPrefix(name, "catalog_")
		ast.Inspect(file, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.ValueSpec:
				if inCatalog && n.Names[0].IsExported() {
					declared = append(declared, n.Names[0].Name)
				}
			case *ast.BinaryExpr:
				return n.Op != token.EQL && n.Op != token.NEQ // a comparison reports nothing
			case *ast.Ident:
				reported[n.Name] = reported[n.Name] || !inCatalog
			case *ast.CompositeLit:
				if isNamed(n.Type, "Check") || (isNamed(n.Type, "Problem") || hasField(n, "Level")) && !hasField(n, "Check") {
					t.Errorf("%v: take a check from the catalog", files.Position(n.Pos()))
				}
			}
			return true
		})
	}
	for _, name := range declared {
		if !reported[name] {
			t.Errorf("no code reports %s: remove it from the catalog", name)
		}
	}
	ids := map[Check]bool{}
	for _, s := range catalog {
		for _, e := range s.entries {
			ids[e.check] = true
		}
	}
	if len(ids) != len(declared) {
		t.Errorf("%d checks are declared, and the catalog has %d ids: an id is used twice, or a section is missing", len(declared), len(ids))
	}
}

func isNamed(e ast.Expr, name string) bool {
	ident, ok := e.(*ast.Ident)
	return ok && ident.Name == name
}

func hasField(literal *ast.CompositeLit, name string) bool {
	return slices.ContainsFunc(literal.Elts, func(e ast.Expr) bool {
		field, ok := e.(*ast.KeyValueExpr)
		return ok && isNamed(field.Key, name)
	})
}

// A problem that another package makes could lack a check, and TestCatalogMatchesTheCode would not see it.
func TestOnlyThisPackageMakesProblems(t *testing.T) {
	literal := regexp.MustCompile(`diagnose\.Problem\{[{\s]*\w+:`)
	for _, folder := range []string{"..", "../../broker", "../../cli"} { // no other folder may import admin
		err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			if literal.Match(source) {
				t.Errorf("%s makes a problem: move that into package diagnose", path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// checkLevels fails the test if the catalog does not list the level of a problem for its check.
func checkLevels(t *testing.T, problems []Problem) {
	t.Helper()
	for _, p := range problems {
		listed := func(e entry) bool { return e.check == p.Check && slices.Contains(e.levels, p.Level) }
		if !slices.ContainsFunc(catalog, func(s *section) bool { return slices.ContainsFunc(s.entries, listed) }) {
			t.Errorf("the catalog does not list %q as a %s", p.Check, p.Level)
		}
	}
}
