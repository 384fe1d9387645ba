package records

import (
	"io"
	"strings"
	"testing"
)

// untyped is the part of a terminal's input that nobody has typed yet.
type untyped struct{ t *testing.T }

func (u untyped) Read([]byte) (int, error) {
	u.t.Error("the line waits for more input")
	return 0, io.EOF
}

func TestShortFirstLineDoesNotWait(t *testing.T) {
	for name, want := range map[string]string{"empty": "", "one letter": "a"} {
		t.Run(name, func(t *testing.T) {
			const limit = 100
			got, err := newLines(io.MultiReader(strings.NewReader(want+"\n"), untyped{t}), limit).next()
			if err != nil {
				t.Fatal(err)
			}
			if string(got) != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
