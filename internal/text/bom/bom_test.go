package bom

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReader(t *testing.T) {
	for _, c := range []struct {
		in, want string
		err      error
	}{
		{"", "", nil},
		{"\xef\xbb", "\xef\xbb", nil},
		{"\xffa\xe9", "\xffa\xe9", nil},
		{"\ufeffé", "é", nil},
		{"\xff\xfea\x00\xe9\x00\x3d\xd8\x00\xde", "aé😀", nil},
		{"\xfe\xff" + strings.Repeat("\x20\xac", 50), strings.Repeat("€", 50), nil},
		{"\xfe\xff\xff\xfd", "\ufffd", nil},
		{"\xff\xfea\x00b", "a", errHalfCharacter},
		{"\xff\xfea\x00\x3d\xd8", "a", errHalfCharacter},
		{"\xff\xfea\x00\x3d\xd8\n\x00b\x00", "a", errLoneSurrogate},
	} {
		for _, in := range []io.Reader{strings.NewReader(c.in), iotest.OneByteReader(strings.NewReader(c.in))} {
			if got, err := io.ReadAll(NewReader(in, 16)); string(got) != c.want || !errors.Is(err, c.err) {
				t.Errorf("%q: got %q and error %v, want %q and %v", c.in, got, err, c.want, c.err)
			}
		}
	}
}
