package local

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// Other commands control a running cluster through a Unix socket: Ask is the client, and serve is the server. A connection
// carries one Request and one response, as JSON.

// controlLink is the name of a symbolic link to the socket, in the cluster's directory. The socket itself is in a private
// temporary directory, because the path of a Unix socket is limited to about 100 bytes.
const controlLink = "control"

// Request is a command for a running cluster. The zero value asks only for the status.
type Request struct {
	Action string // start, stop or kill
	Broker int    // its id, from 1
}

type response struct {
	Brokers []Status
	Error   string
}

// ErrNotRunning means that no cluster runs in a directory.
var ErrNotRunning = errors.New("no cluster runs")

// Ask lets the cluster in a directory carry out a request. It returns the state of the brokers afterwards.
func Ask(ctx context.Context, dir string, req Request) ([]Status, error) {
	var conn net.Conn
	socket, err := os.Readlink(filepath.Join(dir, controlLink))
	if err == nil {
		conn, err = new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("the cluster in %s belongs to another user: %w", dir, err)
	} else if err != nil {
		return nil, fmt.Errorf("%w in %s; run this in the folder of gracchus local, or give the same --dir", ErrNotRunning, dir)
	}
	defer conn.Close()
	var resp response
	err = json.NewEncoder(conn).Encode(req)
	if err == nil {
		err = json.NewDecoder(conn).Decode(&resp)
	}
	if err != nil {
		return nil, fmt.Errorf("the cluster in %s has ended without a response: %w", dir, err)
	}
	if resp.Error != "" {
		return nil, errors.New(resp.Error)
	}
	return resp.Brokers, nil
}

// serve creates the socket and its link, and carries out requests in the background until stop is called.
func serve(ctx context.Context, c *cluster) (stop func(), err error) {
	private, err := os.MkdirTemp("", "gracchus-")
	if err != nil {
		return nil, err
	}
	socket := filepath.Join(private, "s")
	link := filepath.Join(c.cfg.Dir, controlLink)
	listener, err := net.Listen("unix", socket)
	if err != nil {
		os.Remove(private)
		return nil, fmt.Errorf("the cluster needs a socket in $TMPDIR: %w", err)
	}
	stop = func() {
		os.Remove(link)
		listener.Close()
		os.Remove(private)
	}
	os.Remove(link) // a process that was killed may have left one
	if err := os.Symlink(socket, link); err != nil {
		stop()
		return nil, err
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go c.respond(ctx, conn)
		}
	}()
	return stop, nil
}

func (c *cluster) respond(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	var req Request
	const maxRequestBytes = 1024
	err := json.NewDecoder(io.LimitReader(conn, maxRequestBytes)).Decode(&req)
	switch {
	case err != nil: // the response reports the malformed request
	case req.Action == "":
	case req.Broker < 1 || req.Broker > c.cfg.Brokers:
		err = fmt.Errorf("there is no broker %d: the cluster has the brokers 1 to %d", req.Broker, c.cfg.Brokers)
	case req.Action == "start":
		err = c.start(ctx, req.Broker)
	case req.Action == "stop":
		err = c.stop(req.Broker, syscall.SIGTERM)
	case req.Action == "kill":
		err = c.stop(req.Broker, syscall.SIGKILL)
	default:
		err = fmt.Errorf("the cluster does not know the action %q", req.Action)
	}
	resp := response{Brokers: c.status()}
	if err != nil {
		resp.Error = err.Error()
	}
	_ = json.NewEncoder(conn).Encode(resp) // this fails if the client was interrupted, and then nobody needs the response
}
