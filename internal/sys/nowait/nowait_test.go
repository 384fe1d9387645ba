//go:build linux && (amd64 || arm64)

package nowait

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	testpoll "github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// sockets returns two connected sockets that do not block.
func sockets(t *testing.T) (a, b uintptr) {
	t.Helper()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(pair[0]); unix.Close(pair[1]) })
	return uintptr(pair[0]), uintptr(pair[1])
}

func TestSocket(t *testing.T) {
	a, b := sockets(t)
	in := make([]byte, 16)
	if n, err := Read(b, in); n != 0 || err != syscall.EAGAIN {
		t.Errorf("read before anything was sent: %d bytes, error %v; want EAGAIN", n, err)
	}
	for _, more := range []bool{true, false} {
		if n, err := Send(a, []byte("hello"), more); n != 5 || err != nil {
			t.Fatal(n, err)
		}
	}
	if n, err := Read(b, in); err != nil || string(in[:n]) != "hellohello" {
		t.Errorf("read %q, error %v; want hellohello", in[:n], err)
	}
	for {
		n, err := Send(a, make([]byte, 64<<10), false)
		if err == syscall.EAGAIN {
			break
		}
		if n <= 0 || err != nil {
			t.Fatal(n, err)
		}
	}
	unix.Shutdown(int(b), unix.SHUT_RD)
	if n, err := Send(a, []byte("x"), false); n != 0 || err != syscall.EPIPE {
		t.Errorf("send to a closed connection: %d bytes, error %v; want EPIPE", n, err)
	}
	unix.Shutdown(int(b), unix.SHUT_WR)
	if n, err := Read(a, in); n != 0 || err != nil {
		t.Errorf("read at the end: %d bytes, error %v; want 0 and no error", n, err)
	}
}

// newFile returns a file with n bytes, and its content.
func newFile(t *testing.T, dir string, n int) (*os.File, []byte) {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "data"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	content := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(content)
	if _, err := f.Write(content); err != nil {
		t.Fatal(err)
	}
	return f, content
}

// evict removes a file from the page cache. It skips the test if the kernel does not do that,
// as for a file system in memory.
func evict(t *testing.T, f *os.File) {
	t.Helper()
	var system unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &system); err != nil {
		t.Fatal(err)
	}
	if system.Type == unix.TMPFS_MAGIC {
		t.Skip("the file system is in memory")
	}
	// The kernel keeps pages that are being read from the disk.
	evicted := testpoll.Within(10 * time.Second).Every(time.Millisecond).Reaches(func() bool {
		tryEvict(t, f)
		return !slices.Contains(inMemory(t, f), true)
	})
	if !evicted {
		t.Skip("the file system keeps the file in memory")
	}
}

// tryEvict is evict for pages that may still be in a socket, which the kernel keeps.
func tryEvict(t *testing.T, f *os.File) {
	t.Helper()
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		t.Fatal(err)
	}
}

// inMemory reports for each page of a file whether it is in the page cache.
func inMemory(t *testing.T, f *os.File) []bool {
	t.Helper()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	content, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(content)
	states := make([]byte, (len(content)+os.Getpagesize()-1)/os.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&content[0])), uintptr(len(content)), uintptr(unsafe.Pointer(&states[0]))); errno != 0 {
		t.Fatal(errno)
	}
	pages := make([]bool, len(states))
	for i, state := range states {
		pages[i] = state&1 != 0
	}
	return pages
}

func TestPread(t *testing.T) {
	f, content := newFile(t, t.TempDir(), 100_000)
	got := make([]byte, 50_000)
	n, err := Pread(f.Fd(), got, 10_000)
	if err == syscall.EOPNOTSUPP {
		t.Skip("the file system cannot tell")
	}
	if err != nil || n == 0 || !bytes.Equal(got[:n], content[10_000:10_000+n]) {
		t.Errorf("read %d bytes, error %v; want the file's content", n, err)
	}
	if n, err := Pread(f.Fd(), got, 99_990); n != 10 || err != nil {
		t.Errorf("read near the end: %d bytes, error %v; want 10", n, err)
	}
	if n, err := Pread(f.Fd(), got, 100_000); n != 0 || err != nil {
		t.Errorf("read at the end: %d bytes, error %v; want 0 and no error", n, err)
	}
	// Linux starts to read missing pages and checks once more before it returns an error. A
	// fast disk may be done by then, but not always. A blocking read never returns this error.
	for range 100 {
		evict(t, f)
		n, err := Pread(f.Fd(), got, 10_000)
		if n == 0 && err == syscall.EAGAIN {
			return
		}
		if err != nil || !bytes.Equal(got[:n], content[10_000:10_000+n]) {
			t.Fatalf("read without the page cache: %d bytes, error %v; want the file's content", n, err)
		}
	}
	t.Error("Pread waited for the disk, want EAGAIN")
}

// TestSendfile sends cached and uncached ranges of a file. The last one goes past its end.
func TestSendfile(t *testing.T) {
	for _, cold := range []bool{false, true} {
		f, content := newFile(t, t.TempDir(), 3*maxPiece+17)
		for _, r := range []struct{ offset, n int }{{0, 1}, {5, maxPiece + 1}, {100, len(content) - 100}, {len(content) - 10, 30}} {
			if cold {
				tryEvict(t, f)
			}
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			got := make(chan []byte)
			go func() {
				c, err := listener.Accept()
				if err != nil {
					got <- nil
					return
				}
				all, _ := io.ReadAll(c)
				got <- all
			}()
			c, err := net.Dial("tcp", listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			raw, _ := c.(*net.TCPConn).SyscallConn()
			done := 0
			err = raw.Write(func(socket uintptr) bool {
				for done < r.n {
					n, err := Sendfile(socket, f.Fd(), int64(r.offset+done), r.n-done)
					if err == syscall.EAGAIN {
						return false
					}
					if err != nil {
						t.Error(err)
						return true
					}
					if n == 0 {
						break
					}
					done += n
				}
				return true
			})
			c.Close()
			want := content[r.offset:min(len(content), r.offset+r.n)]
			if all := <-got; err != nil || !bytes.Equal(all, want) {
				t.Errorf("cold %v, %d bytes at offset %d: %d bytes arrived, error %v; want the file's content", cold, r.n, r.offset, len(all), err)
			}
			listener.Close()
		}
	}
}
