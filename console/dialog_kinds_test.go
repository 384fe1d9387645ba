package console

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// An action outside dialog_handler.go would lack the checks of the form, of the rights, and of a change since the preview.
func TestOnlyDialogsMakeChanges(t *testing.T) {
	bypass := regexp.MustCompile(`"POST |\.perform\(|\.readForm\(|\.newForm\(`)
	logins := strings.NewReplacer(`"POST /login"`, "", `"POST /logout"`, "")
	names, err := filepath.Glob("*.go")
	if err != nil || len(names) == 0 {
		t.Fatal("there are no files:", err)
	}
	for _, name := range names {
		if name == "dialog_handler.go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if found := bypass.FindString(logins.Replace(string(source))); found != "" {
			t.Errorf("%s has %s; add a row to dialogKinds instead", name, found)
		}
	}
}
