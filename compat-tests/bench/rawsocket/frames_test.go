package rawsocket

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFramesArriveInPieces(t *testing.T) {
	const stream = "\x00\x00\x00\x02ab\x00\x00\x00\x03cde"
	for cut := 1; cut < len(stream); cut++ {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		s := &Frames{FD: pair[0]}
		var got []string
		for _, piece := range []string{stream[:cut], stream[cut:]} {
			if err := Send(pair[1], []byte(piece), 0); err != nil {
				t.Fatal(err)
			}
			if err := s.Receive(make([]byte, 64), func(frame []byte) error { got = append(got, string(frame)); return nil }); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got, []string{"ab", "cde"}) {
			t.Errorf("cut after %d bytes: the frames are %q", cut, got)
		}
		unix.Close(pair[0])
		unix.Close(pair[1])
	}
}
