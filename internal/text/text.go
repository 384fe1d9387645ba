// Package text formats numbers, sizes and lists for people. The commands, the console and the
// messages of the broker share it. It also reads text whose byte order mark names its encoding.
package text

import (
	"strconv"
	"strings"
)

// Integer is the constraint for numbers that the package formats.
type Integer interface{ ~int | ~int32 | ~int64 }

// Thousands returns a number with commas between the thousands, such as "1,234,567".
func Thousands[N Integer](n N) string {
	digits := strconv.FormatInt(int64(n), 10)
	// Insert the commas from the right, but none directly after a minus sign.
	for i := len(digits) - 3; i > 0 && digits[i-1] != '-'; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// Plural returns one if n is 1, and many otherwise.
func Plural[N Integer](n N, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Count returns a number with a noun whose plural ends in s, such as "1 broker" or "3 brokers".
func Count[N Integer](n N, noun string) string { return CountAs(n, noun, noun+"s") }

// CountAs is like Count for other plurals, such as "1 topic has" or "3 topics have".
func CountAs[N Integer](n N, one, many string) string {
	return strconv.FormatInt(int64(n), 10) + " " + Plural(n, one, many)
}

// Join returns numbers with a separator between them, such as "1,2,3".
func Join[N Integer](numbers []N, separator string) string {
	texts := make([]string, len(numbers))
	for i, n := range numbers {
		texts[i] = strconv.FormatInt(int64(n), 10)
	}
	return strings.Join(texts, separator)
}

// List returns at most limit names and counts the others, such as "a, b and 3 more".
func List(names []string, limit int) string { return ListFirst(names, len(names), limit) }

// ListFirst is like List, but names may be only the beginning of the list. total is the length of the whole list.
func ListFirst(names []string, total, limit int) string {
	shown := names[:min(limit, len(names))]
	list := strings.Join(shown, ", ")
	if more := total - len(shown); more > 0 {
		return list + " and " + strconv.Itoa(more) + " more"
	}
	return list
}

// Truncate returns the first limit bytes of a longer text, followed by an ellipsis.
func Truncate(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return s[:limit] + "…"
}

// ShellWord quotes a text for a POSIX shell, if the shell would split, expand or drop it.
func ShellWord(s string) string {
	if s != "" && !strings.ContainsAny(s, " \t\n'\"\\$`&|;<>()[]{}*?#~!") {
		return s
	}
	// A single quote cannot be escaped between single quotes. So the quoting ends, \' follows, and the quoting begins again.
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// OrEmpty returns a text that may be null in Kafka's protocol, or "" for null.
func OrEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// OneLine returns the text of an error on one line. It replaces line breaks, such as those from errors.Join, with semicolons.
func OneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
