package records

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// lines splits the input of a producer at a delimiter. Each piece is called a line, whatever the delimiter is.
type lines struct {
	reader    *bufio.Reader
	delimiter []byte
	text      bool // the delimiter is "\n", and a "\r" before it is removed too
	limit     int  // the length of the longest allowed line
	number    int  // the number of the last line that was read, counted from 1
}

const readBuffer = 64 << 10

// newLines returns a reader of lines of text. If the input begins with a byte order mark, that selects the encoding and is dropped.
func newLines(in io.Reader, limit int) *lines {
	reader := bufio.NewReaderSize(in, readBuffer)
	// text.NewReader waits for three bytes, and would hold back a short first line that is typed. No mark begins with ASCII.
	first, _ := reader.Peek(1) // the next read meets an error again
	if len(first) == 1 && first[0] >= utf8.RuneSelf {
		reader = bufio.NewReaderSize(text.NewReader(reader), readBuffer)
	}
	return &lines{reader: reader, delimiter: []byte("\n"), text: true, limit: limit}
}

// newParts returns a reader of the bytes between delimiters, which it does not change.
func newParts(in io.Reader, delimiter string, limit int) *lines {
	return &lines{reader: bufio.NewReaderSize(in, readBuffer), delimiter: []byte(delimiter), limit: limit}
}

// next returns the next line without its delimiter, or io.EOF. The last line needs no delimiter. The caller may keep the result.
func (l *lines) next() ([]byte, error) {
	l.number++
	var line []byte
	for {
		// ReadSlice can look for only one byte. Read up to the delimiter's last byte, and then check for the whole delimiter.
		part, err := l.reader.ReadSlice(l.delimiter[len(l.delimiter)-1])
		line = append(line, part...)
		ended := err == nil && bytes.HasSuffix(line, l.delimiter)
		if ended {
			line = line[:len(line)-len(l.delimiter)]
			if l.text {
				line = bytes.TrimSuffix(line, []byte("\r"))
			}
		}
		endsWithoutDelimiter := errors.Is(err, io.EOF) && len(line) > 0
		switch {
		case len(line) > l.limit+len(l.delimiter): // an unfinished line may already contain the beginning of its delimiter
			return nil, fmt.Errorf("line %d is longer than %d bytes, %w", l.number, l.limit, errAboveLimit)
		case ended, endsWithoutDelimiter:
			return line, nil
		case err != nil && !errors.Is(err, bufio.ErrBufferFull): // after a full buffer, the line goes on
			return nil, err
		}
	}
}

// ParseDelimiter resolves escapes such as \n, \t and \x00 in written, which is the value of the named flag.
func ParseDelimiter(flag, written string) (string, error) {
	if !strings.Contains(written, `\`) {
		return written, nil
	}
	// Turn the text into a Go string literal, so that Unquote resolves the escapes.
	plain, err := strconv.Unquote(`"` + strings.ReplaceAll(written, `"`, `\"`) + `"`)
	if err != nil {
		return "", exit.Usagef("--%s %q is not accepted; write special characters as \\n, \\t or \\x00, and a backslash as \\\\", flag, written)
	}
	return plain, nil
}
