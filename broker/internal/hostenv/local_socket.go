package hostenv

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// maxSocketPath is the length of a Unix socket's path that every system accepts. A longer path needs an alias (see shortPath).
const maxSocketPath = 100

// listenLocal opens a socket at a path, which only this user and root can connect to. It replaces a socket that a killed
// process has left there.
func listenLocal(path string) (net.Listener, error) {
	short, done, err := shortPath(path)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(err, done())
	}
	l, err := listenPrivate(short)
	if err != nil {
		return nil, errors.Join(err, done())
	}
	// By default, l.Close would remove the alias. But after done, the alias may lead to another file. So localListener removes
	// the real path instead.
	l.SetUnlinkOnClose(false)
	if err := os.Chmod(path, 0o600); err != nil { // for the systems on which listenPrivate cannot set the mode
		return nil, errors.Join(err, l.Close(), os.Remove(path), done())
	}
	return &localListener{Listener: l, path: path}, done()
}

// listenPrivate opens a socket, and sets its mode to 0600 before it is bound. On Linux, bind gives the file that mode, so there
// is no moment at which other users can connect.
func listenPrivate(path string) (*net.UnixListener, error) {
	private := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), 0o600) }) // fails on other systems
	}}
	l, err := private.Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, err
	}
	return l.(*net.UnixListener), nil
}

// DialLocal connects to a socket at a path.
func DialLocal(ctx context.Context, path string) (net.Conn, error) {
	short, done, err := shortPath(path)
	if err != nil {
		return nil, err
	}
	var d net.Dialer
	c, err := d.DialContext(ctx, "unix", short)
	return c, errors.Join(err, done())
}

// localListener removes its socket when it is closed.
type localListener struct {
	net.Listener
	path string
}

func (l *localListener) Close() error {
	err := l.Listener.Close()
	if errors.Is(err, net.ErrClosed) {
		return err // this is a second Close, and the path may belong to another process by now
	}
	return errors.Join(err, os.Remove(l.path))
}

// shortPath returns a path that is short enough for a socket. A long path is replaced by one through an open descriptor of
// its directory. The result is valid until done is called.
func shortPath(path string) (short string, done func() error, err error) {
	if len(path) <= maxSocketPath {
		return path, func() error { return nil }, nil
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), dir.Close, nil
}
