package compat

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func halfPath(elements ...string) string {
	return filepath.Join(append([]string{harness.Repository(), "examples", "half"}, elements...)...)
}

func TestHalfExampleGo(t *testing.T) {
	t.Parallel()
	binary := filepath.Join(t.TempDir(), "half")
	harness.Fetch(t, "sqlite") // with the system's library, the build need not compile SQLite
	harness.Run(t, 10*time.Minute, exec.Command("go", "-C", halfPath("go"), "build", "-tags", "libsqlite3", "-o", binary, "."))
	testHalfExample(t, binary)
}

func TestHalfExampleJava(t *testing.T) {
	t.Parallel()
	java := harness.CompileJava(t, "half-java", "-Xlint:all,-path", "-Werror", halfPath("java", "Half.java"))
	// The SQLite driver unpacks its library into the temporary folder, and a crash leaves it there.
	testHalfExample(t, java.Command("-Djava.io.tmpdir="+t.TempDir(), "Half").Args...)
}

func TestHalfExamplePython(t *testing.T) {
	t.Parallel()
	testHalfExample(t, harness.Fetch(t, "half-python"), halfPath("python", "half.py"))
}

// halfExample is one of the programs in examples/half, with its broker and its database.
type halfExample struct {
	t       *testing.T
	program []string
	env     []string
}

// halfProcess is a running command of the example.
type halfProcess struct {
	*harness.Process
	t     *testing.T
	input io.Writer
}

func (e halfExample) start(args ...string) halfProcess {
	e.t.Helper()
	cmd := exec.Command(e.program[0], slices.Concat(e.program[1:], args)...)
	cmd.Env = e.env
	input, err := cmd.StdinPipe()
	if err != nil {
		e.t.Fatal(err)
	}
	return halfProcess{harness.StartProcess(e.t, strings.Join(args, " "), cmd), e.t, input}
}

// await waits for a line, and returns the last submatch.
func (p halfProcess) await(line string) string {
	p.t.Helper()
	match := p.WaitFor("^"+line+"$", time.Minute)
	return match[len(match)-1]
}

// proceed ends a pause.
func (p halfProcess) proceed() {
	p.t.Helper()
	if _, err := fmt.Fprintln(p.input); err != nil {
		p.t.Fatal(err)
	}
}

func (p halfProcess) wantExit(want int) {
	p.t.Helper()
	code := 0
	if exit, failed := errors.AsType[*exec.ExitError](p.Wait("by itself", time.Minute)); failed {
		code = exit.ExitCode()
	}
	if code != want {
		p.t.Fatalf("the exit code is %d, want %d:\n%s", code, want, p.Output())
	}
}

// testHalfExample places orders with each fault. The database and the consumer must have the same orders.
func testHalfExample(t *testing.T, program ...string) {
	b := harness.StartGracchus(t, harness.Options{Properties: []string{"offsets.topic.num.partitions=1"}})
	// With many partitions, a decision without the right partition goes wrong. Each message gets one check.
	runCommands(t, b, shellBlocks(t, "examples/half/README.md")[0]+`
gracchus topic alter orders.in --partitions 16
gracchus config alter topic orders.in --add-config 'gracchus.relay.check.backoff.ms=[100,3600000]'`)
	database := filepath.Join(t.TempDir(), "orders.db")
	e := halfExample{t, program, append(os.Environ(), "BROKERS="+b.Addr, "DATABASE="+database)}

	// The check comes between the transaction's insert and its commit. The answer must wait for the commit.
	order := e.start("order", "slow", "pause-before-commit")
	order.await("pause-before-commit")
	instance, consumer := e.start("answer"), e.start("consume")
	slow := instance.await(`check (\S+)`)
	time.Sleep(200 * time.Millisecond) // an instance that does not wait gets time for its wrong answer
	order.proceed()
	order.wantExit(0)
	if action := instance.await(`(commit|rollback) ` + slow); action != "commit" {
		t.Fatalf("the instance answered %s while the transaction was running", action)
	}

	// The check comes before the transaction's insert. The transaction must fail.
	order = e.start("order", "late", "pause-before-insert")
	instance.await(`rollback \S+`)
	order.proceed()
	order.wantExit(1)

	// No instance runs meanwhile, because the first check comes so early that it could refuse these orders.
	instance.Pause()
	e.start("order", "plain").wantExit(0)
	e.start("order", "lost", "crash-before-commit").wantExit(3)
	e.start("order", "saved", "crash-after-commit").wantExit(3)
	awaitPending(t, b, "orders.in", 2)
	instance.Resume()
	awaitPending(t, b, "orders.in", 0)

	const query = `import sqlite3, sys
for row in sqlite3.connect(sys.argv[1], timeout=30).execute("SELECT 'ship', id, item FROM orders ORDER BY item"): print(*row)`
	stored := harness.Run(t, time.Minute, exec.Command(harness.Fetch(t, "python"), "-c", query, database))
	if !regexp.MustCompile(`^ship \S+ plain\nship \S+ saved\nship \S+ slow\n$`).MatchString(stored) {
		t.Fatalf("the database has these orders, want plain, saved and slow:\n%s", stored)
	}
	for line := range strings.Lines(stored) {
		consumer.await(strings.TrimSpace(line))
	}
	if orders, failed := endOffset(t, b, "orders"), endOffset(t, b, "orders.in.failed"); orders != 3 || failed != 0 {
		t.Errorf("the topics have %d orders and %d failed records, want 3 and 0", orders, failed)
	}
}
