// Package reference keeps the generated pages of the manual equal to the code.
package reference

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeVariable is the environment variable that makes Check write the page instead of comparing it. scripts/reference sets it.
const writeVariable = "GRACCHUS_WRITE_REFERENCE"

const (
	notice    = "<!-- scripts/reference generates this page from the code. Do not edit it. -->\n\n"
	partBegin = "<!-- scripts/reference generates this table from the code. Do not edit it. -->\n\n"
	partEnd   = "\n<!-- End of the generated table. -->\n"
)

// Check fails the test if the page docs/reference/NAME does not have this text.
func Check(t testing.TB, name, text string) {
	t.Helper()
	compare(t, "reference/"+name, notice+text)
}

// CheckPart is Check for a page that is written by hand, except for the lines between partBegin and partEnd.
// name is the path below docs.
func CheckPart(t testing.TB, name, text string) {
	t.Helper()
	page, err := os.ReadFile(pathOf(t, name))
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(page), partBegin)
	_, after, found := strings.Cut(rest, partEnd)
	if !found {
		t.Fatalf("docs/%s lacks %q or %q", name, partBegin, partEnd)
	}
	compare(t, name, before+partBegin+text+partEnd+after)
}

func pathOf(t testing.TB, name string) string {
	return filepath.Join(repository(t), "docs", name)
}

// compare fails the test if the page differs from want. If writeVariable is set, it writes want to the page instead.
func compare(t testing.TB, name, want string) {
	t.Helper()
	path := pathOf(t, name)
	if os.Getenv(writeVariable) != "" {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v: run scripts/reference", err)
	}
	if string(got) != want {
		number, page, code := firstDifference(string(got), want)
		t.Errorf("docs/%s is out of date: run scripts/reference\nline %d is %q\nthe code gives %q", name, number, page, code)
	}
}

// Row returns one row of a Markdown table. It escapes the characters that would end a cell.
func Row(cells ...string) string {
	escape := strings.NewReplacer("|", `\|`, "\n", " ")
	row := "|"
	for _, cell := range cells {
		row += " " + escape.Replace(cell) + " |"
	}
	return row + "\n"
}

// Header returns the first two lines of a Markdown table.
func Header(cells ...string) string {
	return Row(cells...) + "|" + strings.Repeat(" --- |", len(cells)) + "\n"
}

// firstDifference returns the number of the first line that differs, and that line of each text.
func firstDifference(a, b string) (number int, lineA, lineB string) {
	// Each round takes the next line off both texts, until two lines differ or both texts are used up.
	for lineA == lineB && (a != "" || b != "") {
		lineA, a, _ = strings.Cut(a, "\n")
		lineB, b, _ = strings.Cut(b, "\n")
		number++
	}
	return number, lineA, lineB
}

// repository returns the nearest folder above the test's package that has go.mod.
func repository(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("the test does not run inside the repository")
	return ""
}
