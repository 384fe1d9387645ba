package loglimit

import (
	"strings"
	"testing"
)

func TestShorten(t *testing.T) {
	for text, want := range map[string]string{
		"":                       "",
		strings.Repeat("x", 255): strings.Repeat("x", 255),
		strings.Repeat("x", 256): strings.Repeat("x", 255) + "…",
		strings.Repeat("ä", 200): strings.Repeat("ä", 127) + "…", // no half character
	} {
		if got := Shorten(text); got != want {
			t.Errorf("Shorten of %d bytes = %q, want %q", len(text), got, want)
		}
	}
}
