package text

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestNewReader(t *testing.T) {
	for name, c := range map[string]struct {
		in, want string
		err      error
	}{
		"empty":                         {in: "", want: ""},
		"the beginning of a mark":       {in: "\xef\xbb", want: "\xef\xbb"},
		"binary":                        {in: "\xffa\xe9\ufffd", want: "\xffa\xe9\ufffd"},
		"UTF-8":                         {in: "\ufeffé", want: "é"},
		"Latin-1 after a mark of UTF-8": {in: "\ufeffa\xe9", want: "a\xe9"},
		"UTF-16LE":                      {in: "\xff\xfea\x00\xe9\x00\x3d\xd8\x00\xde", want: "aé😀"},
		"UTF-16BE, several buffers":     {in: "\xfe\xff" + strings.Repeat("\x20\xac", 5000), want: strings.Repeat("€", 5000)},
		"U+FFFD in UTF-16LE":            {in: "\xff\xfe\xfd\xff", want: "\ufffd"},
		"U+FFFD in UTF-16BE":            {in: "\xfe\xff\xff\xfd", want: "\ufffd"},
		"cut within a unit":             {in: "\xff\xfea\x00b", want: "a", err: errDamagedUTF16},
		"cut within a pair":             {in: "\xff\xfea\x00\x3d\xd8", want: "a", err: errDamagedUTF16},
		"half of a pair":                {in: "\xff\xfea\x00\x3d\xd8\n\x00b\x00", want: "a", err: errDamagedUTF16},
	} {
		t.Run(name, func(t *testing.T) {
			for _, in := range []io.Reader{strings.NewReader(c.in), iotest.OneByteReader(strings.NewReader(c.in))} {
				got, err := io.ReadAll(NewReader(in))
				if string(got) != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
				if !errors.Is(err, c.err) {
					t.Errorf("error %v, want %v", err, c.err)
				}
			}
		})
	}
}
