package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// newRepository returns a repository with a Go module.
func newRepository(t *testing.T) repository {
	t.Helper()
	r := repository(t.TempDir())
	git(t, r, "init", "--quiet")
	write(t, r, "go.mod", "module example\n\ngo 1.26\n")
	commit(t, r)
	return r
}

func git(t *testing.T, r repository, args ...string) {
	t.Helper()
	if _, err := r.git(args...); err != nil {
		t.Fatal(err)
	}
}

func commit(t *testing.T, r repository) {
	t.Helper()
	git(t, r, "add", "--all")
	git(t, r, "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false", "commit", "--quiet", "--message=change")
}

func write(t *testing.T, r repository, file, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(r.path(file)), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(r.path(file), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

// source returns a test file with these declarations.
func source(declarations ...string) string {
	return "package p\n\n" + strings.Join(declarations, "\n") + "\n"
}

func TestChangedTests(t *testing.T) {
	const (
		plain    = "func TestPlain(t *testing.T) {}"
		indirect = "func TestIndirect(t *testing.T) { outer() }"
		outer    = "func outer() { fixture{}.inner() }"
		inner    = "func (fixture) inner() {}"
		table    = "func TestTable(t *testing.T) { for range cases {} }"
		cases    = "var cases = []int{1}"
	)
	original := []string{plain, indirect, outer, inner, table, cases}
	replaced := func(old, by string) string { return strings.Replace(source(original...), old, by, 1) }
	for _, c := range []struct {
		name  string
		files map[string]string // an empty one is removed
		want  []string
	}{
		{"a new test", map[string]string{"p/b_test.go": source("func TestNew(t *testing.T) {}")}, []string{"p TestNew"}},
		{"a new package", map[string]string{"q r/ä_test.go": source("func FuzzNew(f *testing.F) {}")}, []string{"q r FuzzNew"}},
		{"a changed test", map[string]string{"p/a_test.go": replaced(plain, "func TestPlain(t *testing.T) { t.Log() }")}, []string{"p TestPlain"}},
		{"a changed helper", map[string]string{"p/a_test.go": replaced(inner, "func (fixture) inner() { println() }")}, []string{"p TestIndirect"}},
		{"a changed table", map[string]string{"p/a_test.go": replaced("{1}", "{1, 2}")}, []string{"p TestTable"}},
		{"a new comment", map[string]string{"p/a_test.go": replaced(plain, "// It is plain.\n"+plain)}, nil},
		{"a removed test", map[string]string{"p/a_test.go": replaced(plain, "")}, nil},
		{"a renamed file", map[string]string{"p/a_test.go": "", "p/b_test.go": source(original...)}, nil},
		{"no tests", map[string]string{"p/b_test.go": source("func TestMain(m *testing.M) {}", "func Testament() {}", "func (f) TestIt() {}")}, nil},
		{"an unfinished file", map[string]string{"p/b_test.go": source("func TestNew(t *testing.T) {")}, []string{"p TestNew"}},
		{
			"a changed test comes before the user of a changed table",
			map[string]string{"p/a_test.go": replaced("{1}", "{2}"), "p/z_test.go": source("func TestNew(t *testing.T) {}")},
			[]string{"p TestNew", "p TestTable"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRepository(t)
			write(t, r, "p/a_test.go", source(original...))
			commit(t, r)
			for file, content := range c.files {
				if content == "" {
					git(t, r, "rm", "--quiet", file)
				} else {
					write(t, r, file, content)
				}
			}
			expectChanged(t, r, 0, c.want...)
			commit(t, r)
			expectChanged(t, r, 1, c.want...)
		})
	}
}

func TestOnlyCommitsWithTestFilesCount(t *testing.T) {
	r := newRepository(t)
	for _, name := range []string{"First", "Second", "Third"} {
		write(t, r, name+"_test.go", source("func Test"+name+"(t *testing.T) {}"))
		commit(t, r)
		write(t, r, "README.md", name)
		commit(t, r)
	}
	expectChanged(t, r, 2, ". TestThird", ". TestSecond")
}

func TestShallowClone(t *testing.T) {
	r := newRepository(t)
	write(t, r, "a_test.go", source("func TestOld(t *testing.T) {}"))
	commit(t, r)
	write(t, r, "README.md", "text")
	commit(t, r)
	clone := t.TempDir()
	git(t, r, "clone", "--quiet", "--depth=1", "file://"+string(r), clone)
	expectChanged(t, repository(clone), 20, ". TestOld") // its only commit adds everything
}

func expectChanged(t *testing.T, r repository, commits int, want ...string) {
	t.Helper()
	tests, err := changedTests(r, commits)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, test := range tests {
		got = append(got, test.String())
	}
	if !slices.Equal(got, want) {
		t.Errorf("with %d commits, the changed tests are %q, want %q", commits, got, want)
	}
}

func TestQuickTestsRunMoreOften(t *testing.T) {
	durations := map[string]time.Duration{"TestSlow": 20 * time.Second, "TestQuick": time.Second}
	s := newSchedule([]test{{name: "TestSlow"}, {name: "TestQuick"}}, 1000)
	runs := map[string]int{}
	for range 33 {
		h := s.next()
		runs[h.name]++
		s.record(h, passed, durations[h.name])
	}
	if runs["TestSlow"] != 3 || runs["TestQuick"] != 30 {
		t.Errorf("the runs are %v, want 60 s for the first test and 30 s for the second", runs)
	}
}

func TestNewestTestIsRepeatedAmongMany(t *testing.T) {
	s := newSchedule(make([]test, 2000), 1000)
	for range 1000 {
		s.record(s.next(), passed, 50*time.Millisecond)
	}
	if runs := s.tests[0].started; runs < 100 {
		t.Errorf("the newest test has %d of 1,000 runs, want 100 or more", runs)
	}
}

func TestWrongVariables(t *testing.T) {
	for _, c := range []struct{ name, value string }{{"STRESS_TESTS", "("}, {"STRESS_RUNS", "abc"}, {"STRESS_RUNS", "0"}} {
		t.Run(c.name+"="+c.value, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			if err := new(options).readEnvironment(); err == nil || !strings.HasPrefix(err.Error(), c.name+" must be") {
				t.Errorf("the error is %v, want one that names the variable", err)
			}
		})
	}
}

func TestWorkersTakeDifferentTests(t *testing.T) {
	s := newSchedule([]test{{name: "TestA"}, {name: "TestB"}}, 2)
	var order []string
	for h := s.next(); h != nil; h = s.next() {
		order = append(order, h.name)
	}
	if want := []string{"TestA", "TestB", "TestA", "TestB"}; !slices.Equal(order, want) {
		t.Errorf("the runs begin in the order %q, want %q", order, want)
	}
}

const examples = `package p

import (
	"os"
	"testing"
	"time"
)

func TestSteady(t *testing.T) {}
func TestSkips(t *testing.T)  { t.Skip("it needs root") }
func TestExits(t *testing.T)  { os.Exit(0) }
func TestHangs(t *testing.T)  { time.Sleep(time.Hour) }

func TestFailsInItsThirdRun(t *testing.T) {
	earlier, _ := os.ReadFile("runs")
	os.WriteFile("runs", append(earlier, 'x'), 0o644)
	if len(earlier) == 2 {
		t.Error("got 1, want 2")
	}
}
`

func TestStress(t *testing.T) {
	r := repository(t.TempDir()) // a selection by name needs no git
	write(t, r, "go.mod", "module example\n\ngo 1.26\n")
	write(t, r, "p/a_test.go", examples)
	write(t, r, "p/b_windows_test.go", source(`import "testing"`, "func TestElsewhere(t *testing.T) {}"))
	write(t, r, "broken/a_test.go", source("func TestBroken(t *testing.T) {}"))
	for _, c := range []struct {
		only  string
		limit time.Duration
		fails bool
		shows []string
	}{
		{only: "TestSteady", shows: []string{strings.Repeat("p TestSteady\n", 5), "5 runs have passed. Of 1 tests, 1 have always passed"}},
		{only: "TestSkips|TestElsewhere", fails: true, shows: []string{"0 runs have passed.", "2 were skipped", "none of these tests has run to its end"}},
		{only: "TestSkips|TestSteady", shows: []string{"5 runs have passed.", "1 were skipped"}},
		{only: "TestHangs", limit: time.Second, fails: true, shows: []string{"0 have failed", "1 had no complete run"}},
		{only: "TestExits", fails: true, shows: []string{"FAILED: p TestExits"}},
		{only: "TestBroken", fails: true, shows: []string{"FAILED: broken TestBroken", "undefined: testing"}},
		{only: "TestTypo", fails: true, shows: []string{`"TestTypo", which matches no`}},
		{only: "Third|Steady", fails: true, shows: []string{
			"got 1, want 2", "STRESS_TESTS='^p TestFailsInItsThirdRun$' scripts/test stress", "has failed in 1 of 3 runs", "7 runs have passed",
		}},
	} {
		t.Run(c.only, func(t *testing.T) {
			var said strings.Builder
			o := options{root: string(r), only: regexp.MustCompile(c.only), runs: 5, limit: c.limit, workers: 1, passes: &said}
			err := stress(t.Context(), o, &said, &said)
			fmt.Fprintln(&said, err)
			if (err != nil) != c.fails {
				t.Errorf("the error is %v:\n%s", err, &said)
			}
			for _, want := range c.shows {
				if !strings.Contains(said.String(), want) {
					t.Errorf("the output lacks %q:\n%s", want, &said)
				}
			}
		})
	}
}

func TestSkipLeavesTestsOut(t *testing.T) {
	r := newRepository(t)
	write(t, r, "p/a_test.go", source("func TestAlone(t *testing.T) {}", "func TestOther(t *testing.T) {}"))
	tests, err := selectTests(options{root: string(r), skip: regexp.MustCompile(" TestAlone$")})
	if want := []test{{folder: "p", name: "TestOther"}}; err != nil || !slices.Equal(tests, want) {
		t.Errorf("the tests are %v with the error %v, want %v", tests, err, want)
	}
}
