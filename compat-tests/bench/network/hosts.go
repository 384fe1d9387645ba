package network

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// A Host is a network namespace with one address. A bridge connects all hosts.
type Host struct {
	t         harness.TB
	Number    int
	namespace *os.File
}

const threadNamespace = "/proc/thread-self/ns/net"

// BridgeHost turns the namespace of this process into a host, which also has the bridge. The namespace must be new.
func BridgeHost(t harness.TB, number int) *Host {
	h := &Host{t: t, Number: number}
	h.adoptNamespace()
	h.ip("link add name eth0 address %s type bridge", h.mac())
	h.up()
	return h
}

// Attach creates a host on the bridge of h.
func (h *Host) Attach(number int) *Host {
	other := &Host{t: h.t, Number: number}
	h.Inside(func() {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			h.t.Fatalf("create a network namespace: %v", err)
		}
		other.adoptNamespace()
	})
	h.ip("link add name port%d up master eth0 type veth peer name eth0 address %s netns /proc/%d/fd/%d",
		number, other.mac(), os.Getpid(), other.namespace.Fd())
	other.up()
	return other
}

func (h *Host) adoptNamespace() {
	var err error
	h.namespace, err = os.Open(threadNamespace)
	if err := errors.Join(err, unpacedLoopback()); err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { h.namespace.Close() })
}

func (h *Host) up() {
	h.ip("address add %s/24 dev eth0", h.Addr())
	h.ip("link set dev eth0 up")
}

func (h *Host) Addr() string { return fmt.Sprint("192.0.2.", h.Number) }
func (h *Host) mac() string  { return fmt.Sprintf("02:00:00:00:00:%02x", h.Number) }

// Inside calls a function. The sockets and processes that its goroutine creates belong to the host.
func (h *Host) Inside(do func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open(threadNamespace)
	if err != nil {
		h.t.Fatal(err)
	}
	defer home.Close()
	h.enter(h.namespace)
	defer h.enter(home)
	do()
}

func (h *Host) enter(namespace *os.File) {
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		h.t.Fatalf("enter a network namespace: %v", err)
	}
}

// ip runs a command of iproute2 on the host.
func (h *Host) ip(format string, args ...any) {
	cmd := exec.Command(harness.Fetch(h.t, "ip"), strings.Fields(fmt.Sprintf(format, args...))...)
	h.Inside(func() { harness.Run(h.t, time.Minute, cmd) })
}

// Cut drops all packets between h and the others, until the caller calls heal. The packets go to a hardware address
// that no host has. So no sender gets an error, as it would from a missing route.
func (h *Host) Cut(others ...*Host) (heal func()) {
	redirect := func(mac func(*Host) string) {
		const command = "neighbour replace %s lladdr %s dev eth0 nud permanent"
		for _, other := range others {
			h.ip(command, other.Addr(), mac(other))
		}
		for _, other := range others {
			other.ip(command, h.Addr(), mac(h))
		}
	}
	redirect(func(*Host) string { return "02:00:00:00:ff:ff" })
	return func() { redirect((*Host).mac) }
}
