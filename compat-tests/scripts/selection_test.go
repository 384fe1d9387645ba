package scripts

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// compatTests returns the top-level tests of compat-tests as "FOLDER TEST".
func compatTests(t *testing.T) []string {
	t.Helper()
	module := filepath.Join(harness.Repository(), "compat-tests")
	var files, tests []string
	err := filepath.WalkDir(module, func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "testdata":
			return filepath.SkipDir
		case strings.HasSuffix(file, "_test.go"):
			files = append(files, file)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		folder := path.Clean("." + strings.TrimPrefix(filepath.Dir(file), module))
		for _, declaration := range tree.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if ok && strings.HasPrefix(function.Name.Name, "Test") && function.Name.Name != "TestMain" {
				tests = append(tests, folder+" "+function.Name.Name)
			}
		}
	}
	return tests
}

// runsOf returns how often "scripts/test ARGUMENTS" runs each test of compat-tests, in whole or in part.
func runsOf(t *testing.T, arguments string) map[string]int {
	t.Helper()
	said, code := bash(t, harness.Repository(), `select_parts `+arguments+`
part() { "${@:2}"; }
compat() { echo "$*"; }
for function in go_test unit_tests_alone unit_tests_with_race race_test_if_possible checks; do eval "$function() { :; }"; done
for name in "${all_parts[@]}"; do run "$name"; done`, "ZOOKEEPER_CONNECT=unused")
	if code != 0 {
		t.Fatal(said)
	}
	runs := map[string]int{}
	tests := compatTests(t)
	for command := range strings.Lines(said) {
		flags := flag.NewFlagSet("go test", flag.ContinueOnError)
		run, skip := flags.String("run", "", ""), flags.String("skip", "^$", "")
		flags.Int("parallel", 0, "")
		flags.Int("p", 0, "")
		if err := flags.Parse(strings.Fields(command)); err != nil {
			t.Fatal(err)
		}
		topLevel := regexp.MustCompile(`/[^|]*`).ReplaceAllString(*run, "")
		runPattern, skipPattern := regexp.MustCompile(topLevel), regexp.MustCompile(*skip)
		for _, test := range tests {
			folder, name, _ := strings.Cut(test, " ")
			hasFolder := slices.ContainsFunc(flags.Args(), func(arg string) bool { return selectsFolder(arg, folder) })
			if hasFolder && runPattern.MatchString(name) && !skipPattern.MatchString(name) {
				runs[test]++
			}
		}
	}
	return runs
}

// selectsFolder reports whether a package argument of go test, such as ./bench/..., includes a folder.
func selectsFolder(argument, folder string) bool {
	named, withAllBelow := strings.CutSuffix(path.Clean(argument), "/...")
	return folder == named || withAllBelow && strings.HasPrefix(folder, named+"/")
}

func TestGateHasItsSmokeTests(t *testing.T) {
	got := slices.Sorted(maps.Keys(runsOf(t, "")))
	want := []string{". TestFranz", ". TestJava4", ". TestKcat", ". TestSarama", "cluster TestTransactions"}
	if !slices.Equal(got, want) {
		t.Errorf("the gate runs %q, want %q", got, want)
	}
}

func TestGateAndRestRunEachTestOnce(t *testing.T) {
	onlyInTortures := regexp.MustCompile(`^programs |` +
		` Test(Mixed|Mirror|TieredReplacement|OlderKafka|FalseAlarms|EvictionSetups|EveryLogin|RecordLogins|Kubernetes|Podman|SmallestMemory)`)
	gate, rest, all := runsOf(t, ""), runsOf(t, "rest"), runsOf(t, "all")
	for _, test := range compatTests(t) {
		if gate[test]+rest[test] != all[test] || all[test] > 1 {
			t.Errorf("%s runs %d times in the gate, %d times in the rest, and %d times in all", test, gate[test], rest[test], all[test])
		}
		if all[test] == 0 && !onlyInTortures.MatchString(test) {
			t.Errorf("no part runs %s", test)
		}
	}
}

func TestANamedPartKeepsAllItsTests(t *testing.T) {
	runs := runsOf(t, "clients cluster")
	if runs[". TestSarama"] != 1 || runs["cluster TestTransactions"] != 1 || runs["cluster TestFaults"] != 1 {
		t.Errorf("the parts run %v", runs)
	}
}

func TestSelectedParts(t *testing.T) {
	for arguments, want := range map[string]string{
		"":                      "unit-plain smoke",
		"unit":                  "unit-plain unit-race",
		"checks unit-race unit": "checks unit-race unit-plain",
		"stress":                "stress",
	} {
		if said, _ := bash(t, t.TempDir(), `select_parts `+arguments+`; echo -n "${parts[*]}"`); said != want {
			t.Errorf("scripts/test %s runs %q, want %q", arguments, said, want)
		}
	}
}
