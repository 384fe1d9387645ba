package floor

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/rawsocket"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// tlsFloor accepts TLS connections at an address of its own, with the key and certificate in a file. It
// leaves TLS to crypto/tls, as every program in Go would. After "greet" it answers one ApiVersions request on
// each connection, and after "decrypt" it does the same as for the conversation "write".
type tlsFloor struct {
	listener net.Listener
	config   *tls.Config
	serve    func(*tls.Conn) error

	mu   sync.Mutex
	open []*os.File // answered connections; their clients measure how long many take, and close them later
}

func openTLSFloor(file string, serve func(*tls.Conn) error) (*tlsFloor, error) {
	certificate, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f := &tlsFloor{listener: listener, serve: serve, config: &tls.Config{
		Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
	}}
	return f, err
}

func (f *tlsFloor) close() {
	f.listener.Close()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, socket := range f.open {
		socket.Close()
	}
}

func (f *tlsFloor) accept() error {
	return eachClient(f.listener, func(socket *os.File) {
		if err := f.serve(tls.Server(rawsocket.Conn{Socket: int(socket.Fd())}, f.config)); err != nil && !gone(err) {
			fmt.Fprintln(os.Stderr, "floor:", err)
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.open = append(f.open, socket)
	})
}

// greetTLS answers the first request of a client.
func greetTLS(conn *tls.Conn) error {
	frame, err := readFrame(conn, make([]byte, 4<<10))
	if err != nil {
		return err
	}
	req, correlation, err := parseRequest(frame)
	if err != nil {
		return err
	}
	response, is := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	if !is {
		return errors.New("the first request is not ApiVersions")
	}
	listServed(response)
	_, err = conn.Write(wire.Sized(response.AppendTo(floorRequest{correlation: correlation}.begin(256)), 0))
	return err
}
