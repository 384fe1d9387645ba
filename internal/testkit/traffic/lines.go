package traffic

import (
	"os"
	"strconv"
	"strings"
	"testing"
)

// Lines reads a recording in the testdata folder of another package. Its first line is a comment. Each
// other line has the name of the program that was recorded, and then messages as quoted strings, with
// tabs between them.
func Lines(t testing.TB, file string) [][]string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var lines [][]string
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		for i := range fields[1:] {
			fields[i+1], err = strconv.Unquote(fields[i+1])
			if err != nil {
				t.Fatalf("%s: %v", file, err)
			}
		}
		lines = append(lines, fields)
	}
	if len(lines) == 0 {
		t.Fatalf("%s has no messages", file)
	}
	return lines
}
