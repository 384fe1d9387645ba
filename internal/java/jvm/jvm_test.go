package jvm

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProperties(t *testing.T) {
	for options, want := range map[string]map[string]string{
		"":                        {},
		"-Xmx1g -server":          {},
		"-Da=b":                   {"a": "b"},
		" -Da=1\t-Db=\n-Dc -Da=2": {"a": "2", "b": "", "c": ""},
		`-Djava.security.auth.login.config="/etc/my kafka/jaas.conf" '-Dx=a "b" c'`: {LoginFile: "/etc/my kafka/jaas.conf", "x": `a "b" c`},
		`"-Da=b c" -Dd=e=f "" -D`: {"a": "b c", "d": "e=f", "": ""},
		`-Da="not closed -Db=c`:   {"a": "not closed -Db=c"},
	} {
		if got := definitions(words(options)); !maps.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", options, got, want)
		}
	}
}

func TestOrderOfVariables(t *testing.T) {
	file := filepath.Join(t.TempDir(), "options")
	if err := os.WriteFile(file, []byte("# -Da=comment\n-De=file # -De=comment\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{
		"JAVA_TOOL_OPTIONS": "-Da=tool -Db=tool -Dc=tool -Dd=tool",
		"JDK_JAVA_OPTIONS":  "@" + file,
		"KAFKA_HEAP_OPTS":   "-Xmx1g -Db=heap -Dc=heap",
		"KAFKA_OPTS":        "-Dc=kafka -Dd=kafka",
		"_JAVA_OPTIONS":     "-Dd=last",
	}
	getenv := func(name string) string { return env[name] }
	o, err := Read(getenv)
	want := map[string]string{"a": "tool", "b": "heap", "c": "kafka", "d": "last", "e": "file"}
	if err != nil || !maps.Equal(o.Properties, want) || o.Sources["b"] != "KAFKA_HEAP_OPTS" {
		t.Errorf("got %v and error %v, want %v", o, err, want)
	}
	env["EXTRA_ARGS"] = "-XX:VMOptionsFile=" + file + ".missing"
	if _, err := Read(getenv); err == nil || !strings.Contains(err.Error(), "EXTRA_ARGS") {
		t.Errorf("a missing file: error %v, want one that names the variable", err)
	}
}
