package harness

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// Java is a set of compiled Java programs.
type Java struct {
	Jars    string // the folder with their libraries
	Classes string // the folder with their classes
}

// compiling keeps parallel tests from compiling the same sources at once.
var compiling sync.Mutex

// CompileJava compiles programs with jars of scripts/fetch, such as "clients-4". Arguments that begin with a dash are
// options of javac. The others are patterns of source files. The classes stay in the cache beside the jars.
func CompileJava(t TB, jars string, args ...string) Java {
	t.Helper()
	j := Java{Jars: Fetch(t, jars)}
	javac, err := exec.LookPath("javac")
	if err == nil {
		javac, err = filepath.EvalSymlinks(javac) // another release of Java has another path
	}
	if err != nil {
		t.Fatal(err)
	}
	inputs := sha256.New()
	fmt.Fprintln(inputs, javac)
	var expanded []string
	for _, arg := range args {
		if strings.HasPrefix(arg, "-") {
			fmt.Fprintln(inputs, arg)
			expanded = append(expanded, arg)
			continue
		}
		files, err := filepath.Glob(arg)
		if err != nil || len(files) == 0 {
			t.Fatalf("no file matches %s, error %v", arg, err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(inputs, "%s %q\n", filepath.Base(file), source)
		}
		expanded = append(expanded, files...)
	}
	j.Classes = fmt.Sprintf("%s-classes-%x", j.Jars, inputs.Sum(nil)[:6])
	j.compileIfMissing(t, expanded)
	return j
}

// compileIfMissing renames a complete folder, so that no other process sees a part of the classes.
func (j Java) compileIfMissing(t TB, args []string) {
	t.Helper()
	compiling.Lock()
	defer compiling.Unlock()
	exists := func() bool {
		_, err := os.Stat(j.Classes)
		return err == nil
	}
	if exists() {
		return
	}
	work, err := os.MkdirTemp(filepath.Dir(j.Classes), "javac-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(work)
	Run(t, 10*time.Minute, exec.Command("javac", append([]string{
		"-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none", "-cp", j.Jars + "/*", "-d", work}, args...)...))
	if err := os.Rename(work, j.Classes); err != nil && !exists() { // another process may have been faster
		t.Fatal(err)
	}
}

// Command returns a command of scripts/java. The arguments are those of java: options, a class, and its arguments.
func (j Java) Command(args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(Repository(), "scripts", "java"), append([]string{j.Jars, j.Classes}, args...)...)
	cmd.Env = os.Environ()
	return cmd
}
