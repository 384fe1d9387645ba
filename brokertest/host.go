package brokertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/gracchus-mq/gracchus/broker"
)

// host is where one broker runs. Its ports and files stay the same when the broker is started
// again.
type host struct {
	id      int
	dir     string
	cluster *Cluster
	broker  runningBroker // nil while it is stopped
	process *process      // lets the broker crash; nil without the option AllowFaults

	ports   map[string]int // by listener, once they are known
	clients string         // host:port for clients
	brokers string         // host:port for other brokers, without TLS and authentication
	held    []*os.File     // sockets that keep the ports while the broker is stopped
}

// runningBroker is always a *broker.Broker. The interface saves compile time: if the field had the concrete type, each
// package that imports brokertest would compile the methods of all generic types inside the broker again.
type runningBroker interface {
	Stop(ctx context.Context) error
	Failed() <-chan error
	Abandon() (session int64, password []byte)
}

func newHost(id int, dir string, c *Cluster) *host {
	return &host{id: id, dir: filepath.Join(dir, "broker-"+strconv.Itoa(id)), cluster: c, ports: map[string]int{}}
}

func (h *host) start(ctx context.Context) error {
	settings, err := h.cluster.options.settings(h.id, h.dir, h.ports, h.cluster.TLSFile)
	if err != nil {
		return err
	}
	b, err := broker.New(settings, h.newEnv())
	if err != nil {
		return err
	}
	b.SetAllBrokers(h.cluster.options.brokerIDs()) // so that clients can create topics while a broker is stopped
	h.releasePorts()
	if err := b.Start(ctx); err != nil {
		return err
	}
	h.broker = b
	// The broker has either clientsListener and brokersListener, or only commonListener, which passes both tests below.
	for _, e := range b.Info().Endpoints {
		h.ports[e.Name] = e.Port
		if e.Name != brokersListener {
			h.clients = e.Address()
		}
		if e.Name != clientsListener {
			h.brokers = e.Address()
		}
	}
	return nil
}

// newEnv returns what the next broker of this host may use.
func (h *host) newEnv() broker.Env {
	env := broker.HostEnv(h.logger(h.cluster.log))
	env.FS = quickFS{env.FS}
	// A broker in a test does not need these optional parts: the socket for local commands, and the lookup of ZooKeeper's host name.
	env.ListenLocal = nil
	env.Resolve = nil
	// The host never reboots, and nobody copies its files. So a broker knows after a crash that it has lost no record.
	env.FileID = func(path string) (string, error) { return path, nil }
	env.Hostname = func(context.Context) string { return "127.0.0.1" }
	dial := env.Dial
	env.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if address == zookeeperAddress { // ZooKeeper runs in this process, and has no real port
			return h.cluster.zookeeper.inside.Dial(ctx)
		}
		return dial(ctx, address)
	}
	if h.cluster.options.allowsFaults() {
		h.process = &process{}
		h.process.enclose(&env)
		env.Logger = h.logger(processLog{h.cluster.log, h.process})
	}
	return env
}

func (h *host) logger(out io.Writer) *slog.Logger {
	logger := slog.New(slog.NewTextHandler(out, nil))
	if h.cluster.options.brokers > 1 {
		return logger.With("on broker", h.id)
	}
	return logger
}

func (h *host) stop(ctx context.Context) error {
	h.releasePorts()
	if h.broker == nil {
		return nil
	}
	err := h.broker.Stop(ctx)
	select {
	case failure := <-h.broker.Failed(): // the broker has failed while it ran
		err = errors.Join(failure, err)
	default:
	}
	h.broker = nil
	return err
}

// holdPorts keeps the ports of a stopped broker, so that nobody else gets them. It binds sockets to them, but does not listen.
// Connections are then refused, as by a stopped broker.
func (h *host) holdPorts() error {
	for listener, port := range h.ports {
		f, err := bind(port)
		if err != nil {
			return fmt.Errorf("keep port %d of listener %s: %w", port, listener, err)
		}
		h.held = append(h.held, f)
	}
	return nil
}

func (h *host) releasePorts() {
	for _, f := range h.held {
		f.Close()
	}
	h.held = nil
}

// bind returns a socket that is bound to a port of 127.0.0.1 and does not listen.
func bind(port int) (*os.File, error) {
	syscall.ForkLock.RLock() // so that no child process inherits the socket before CloseOnExec
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	f := os.NewFile(uintptr(fd), "port "+strconv.Itoa(port))
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return nil, errors.Join(os.NewSyscallError("setsockopt", err), f.Close())
	}
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return nil, errors.Join(os.NewSyscallError("bind", err), f.Close())
	}
	return f, nil
}
