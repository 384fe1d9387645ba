package pki

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"
)

// RecordNames.java recorded testdata/names.txt from Java 17: a name in DER form, and its text.
func TestNamesAreThoseOfJava(t *testing.T) {
	content, err := os.ReadFile("testdata/names.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(content)), "\n")
	if len(lines) < 20 {
		t.Fatalf("only %d names", len(lines))
	}
	for _, line := range lines {
		fields := strings.Split(line, "\t")
		der, err := hex.DecodeString(fields[0])
		want, err2 := hex.DecodeString(fields[1])
		if err != nil || err2 != nil {
			t.Fatal(line, err, err2)
		}
		if got, err := Name(der); err != nil || got != string(want) {
			t.Errorf("%s\n got %q, %v\nwant %q", fields[0], got, err, want)
		}
	}
	for _, damaged := range []string{"", "3001", "30003000", "300331010a"} {
		der, _ := hex.DecodeString(damaged)
		if got, err := Name(der); err == nil {
			t.Errorf("%s: %q", damaged, got)
		}
	}
}
