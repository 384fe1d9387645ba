package manual

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"mvdan.cc/sh/v3/syntax"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestCommands follows each guide as a new user does. It runs the page's sh blocks in one shell, in an empty folder.
func TestCommands(t *testing.T) {
	for _, page := range guides(t) {
		steps, err := stepsOf(page, "")
		if err == nil && len(steps) == 0 {
			continue
		}
		t.Run(strings.TrimSuffix(path.Base(page.Path), ".md"), func(t *testing.T) {
			t.Parallel()
			if err != nil {
				t.Fatal(err)
			}
			if err := follow(startShell(t), steps); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// step is what a reader types before the shell shows its prompt again.
type step struct {
	place   string // page and line
	text    string
	comment string // at the end of the command, without "# "
}

// stepsOf returns the commands of a page that are marked for a test. With "", it returns those without a mark.
func stepsOf(page *harness.Markdown, test string) (steps []step, err error) {
	for _, block := range page.Fenced() {
		if block.Language != "sh" || block.Test != test {
			continue
		}
		script, err := parseShell(block.Text)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: the block is not valid in a shell: %w", page.Path, block.Line, err)
		}
		lines := strings.Split(block.Text, "\n")
		starts := firstLines(script)
		comments := endComments(script, lines)
		for i, start := range starts {
			end := len(lines)
			if i+1 < len(starts) {
				end = starts[i+1]
			}
			s := step{place: fmt.Sprintf("%s:%d", page.Path, block.Line+start), text: strings.TrimSpace(strings.Join(lines[start:end], "\n"))}
			for _, comment := range comments[start:end] {
				if comment != "" {
					s.comment = comment
				}
			}
			steps = append(steps, s)
		}
	}
	return steps, nil
}

func parseShell(text string) (*syntax.File, error) {
	return syntax.NewParser(syntax.KeepComments(true)).Parse(strings.NewReader(text+"\n"), "")
}

// firstLines returns the index of each line that begins a step. Commands in the same line are one step.
func firstLines(script *syntax.File) (starts []int) {
	for i, statement := range script.Stmts {
		if i == 0 || statement.Pos().Line() > script.Stmts[i-1].End().Line() {
			starts = append(starts, int(statement.Pos().Line())-1)
		}
	}
	return starts
}

// endComments returns for each line the comment that follows a command, or "".
func endComments(script *syntax.File, lines []string) []string {
	comments := make([]string, len(lines))
	syntax.Walk(script, func(node syntax.Node) bool {
		if comment, ok := node.(*syntax.Comment); ok {
			if i := comment.Pos().Line() - 1; !strings.HasPrefix(strings.TrimSpace(lines[i]), "#") {
				comments[i] = strings.TrimSpace(comment.Text)
			}
		}
		return true
	})
	return comments
}

// follow runs the steps in a shell, and returns the first failure.
func follow(sh *shell, steps []step) error {
	running := map[int]step{}
	for i, s := range steps {
		var err error
		if strings.HasPrefix(s.comment, "keeps running") {
			running[i] = s
			err = sh.leaveRunning(i, s.text)
		} else if err = sh.run(i, s.text); err == nil {
			err = check(s.comment, sh.result(i))
		}
		if err != nil {
			report := s.failure(err, sh.result(i))
			for j, other := range running {
				if j != i {
					report = errors.Join(report, other.failure(errors.New("this ran meanwhile"), sh.result(j)))
				}
			}
			return report
		}
	}
	for i, s := range running {
		// A page may stop the command with a signal. The exit code is then 0, or above 128.
		if r := sh.result(i); r.ended && r.code > 0 && r.code <= 128 {
			return s.failure(fmt.Errorf("it should keep running, but exited with %d", r.code), r)
		}
	}
	return nil
}

func (s step) failure(err error, r result) error {
	return fmt.Errorf("%s: %w\n$ %s\nstandard output:\n%s\nstandard error:\n%s", s.place, err, s.text, tail(r.stdout), tail(r.stderr))
}

func tail(output string) string {
	lines := strings.Split(strings.TrimSpace(output), "\n")
	return strings.Join(lines[max(0, len(lines)-40):], "\n")
}

var exitComment = regexp.MustCompile(`^exits with (\d+)(?:, and (shows .+))?`)

// check compares the result of a command with its comment.
func check(comment string, r result) error {
	code := 0
	if match := exitComment.FindStringSubmatch(comment); match != nil {
		code, _ = strconv.Atoi(match[1])
		comment = match[2]
	}
	if r.code != code {
		return fmt.Errorf("the exit code is %d, want %d", r.code, code)
	}
	printed := strings.ReplaceAll(strings.TrimSpace(r.stdout), "\n", ", ")
	if want, ok := strings.CutPrefix(comment, "prints: "); ok && printed != want {
		return fmt.Errorf("it printed %q, want %q", printed, want)
	}
	if comment == "prints nothing" && r.stdout != "" {
		return fmt.Errorf("it printed %q, want nothing", printed)
	}
	// The width of a table's column may depend on other rows, so the number of spaces does not count.
	squeeze := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	if want, ok := strings.CutPrefix(comment, "shows "); ok && !strings.Contains(squeeze(r.stdout+"\n"+r.stderr), squeeze(want)) {
		return fmt.Errorf("the output lacks %q", want)
	}
	return nil
}

// TestWrongPagesFail tests the runner of TestCommands.
func TestWrongPagesFail(t *testing.T) {
	for name, c := range map[string]struct{ block, want string }{
		"right": {block: `# A comment, which shows nothing.
name='a  # shows b'
cat >file <<EOF  # prints nothing
$name

c
EOF
cat \
  file  # prints: a  # shows b, , c
ls -A   # prints: file
sleep 60 &
kill %1
wait
sleep 60  # keeps running
ls nothing  # exits with 2, and shows No such file`},
		"failure":      {"true\nfalse", "page.md:3: the exit code is 1, want 0\n$ false"},
		"in a line":    {"false; true", "the exit code is 1"},
		"in a pipe":    {"false | cat", "the exit code is 1"},
		"in a loop":    {"for c in false true; do\n  $c\ndone", "the exit code is 1"},
		"success":      {"true  # exits with 3", "the exit code is 0, want 3"},
		"prints":       {"echo a; echo b  # prints: a", `it printed "a, b", want "a"`},
		"nothing":      {"echo a  # prints nothing", "want nothing"},
		"shows":        {"echo a \\\n  b  # shows c", "the output lacks \"c\"\n$ echo a \\\n  b  # shows c\nstandard output:\na b"},
		"exit, shows":  {"false  # exits with 1, and shows c", `the output lacks "c"`},
		"document":     {"cat <<EOF  # prints: b\na\nEOF", `it printed "a"`},
		"does not run": {"gracchus start --nothing  # keeps running", "unknown flag"},
		"exit":         {"exit", "the shell has ended"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			steps, err := stepsOf(harness.ParsePage(t, "page.md", []byte("```sh\n"+c.block+"\n```\n<!-- test: TestOther -->\n```sh\nfalse\n```\n")), "")
			if err != nil {
				t.Fatal(err)
			}
			err = follow(startShell(t), steps)
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("the result is %v, want %q", err, c.want)
			}
		})
	}
}
