package tlsconf

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"time"
)

// connect tests whether a broker with the stores in client could connect to a broker with the stores in server. It makes a
// handshake inside this process, and does not check host names.
func connect(server, client *state) error {
	near, far := net.Pipe()
	accepting := newBufferedConn(near)
	dialing := newBufferedConn(far)
	defer near.Close()
	dialed := make(chan error, 1)
	go func() {
		var hostsToCheck []string
		dialed <- tls.Client(dialing, client.client(hostsToCheck)).Handshake()
		close(dialing.out)
	}()
	serverError := tls.Server(accepting, server.server).Handshake()
	close(accepting.out)
	clientError := <-dialed
	// Prefer the error of the side that has refused. The other side's error only says that it was refused. Explain adds advice.
	switch {
	case isLocal(serverError):
		return Explain(serverError)
	case clientError != nil:
		return Explain(clientError)
	}
	return Explain(serverError)
}

// isLocal reports whether an error of a handshake comes from this side, and not from the other one.
func isLocal(err error) bool {
	if err == nil {
		return false
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	opErr, ok := errors.AsType[*net.OpError](err)
	isAlert := ok && opErr.Op == "remote error" // how crypto/tls reports an alert from the other side
	return !isAlert
}

const connectTimeout = 10 * time.Second

// bufferedConn is an end of a pipe for such a handshake. Its writes do not wait for the other end. A plain pipe would block if both
// ends refuse each other, because both then write an alert at the same time.
type bufferedConn struct {
	net.Conn
	out chan []byte // the queued writes; closing it closes the pipe's end after they are sent
}

// maxWrites is more than the number of writes in a handshake.
const maxWrites = 100

func newBufferedConn(end net.Conn) bufferedConn {
	e := bufferedConn{end, make(chan []byte, maxWrites)}
	e.SetDeadline(time.Now().Add(connectTimeout))
	go func() {
		for b := range e.out {
			_, _ = end.Write(b) // the handshake notices if something is missing
		}
		end.Close()
	}()
	return e
}

func (e bufferedConn) Write(p []byte) (int, error) {
	e.out <- slices.Clone(p)
	return len(p), nil
}
