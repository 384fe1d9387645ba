package main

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

// A host is a network namespace with one address. A bridge connects all hosts.
type host struct {
	t         harness.TB
	number    int
	namespace *os.File
}

const threadNamespace = "/proc/thread-self/ns/net"

// bridgeHost turns the namespace of this process into a host, which also has the bridge. The namespace must be new.
func bridgeHost(t harness.TB, number int) *host {
	h := &host{t: t, number: number}
	h.adoptNamespace()
	h.ip("link add name eth0 address %s type bridge", h.mac())
	h.up()
	return h
}

// attach creates a host on the bridge of h.
func (h *host) attach(number int) *host {
	other := &host{t: h.t, number: number}
	h.inside(func() {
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

func (h *host) adoptNamespace() {
	var err error
	h.namespace, err = os.Open(threadNamespace)
	if err := errors.Join(err, unpacedLoopback()); err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { h.namespace.Close() })
}

func (h *host) up() {
	h.ip("address add %s/24 dev eth0", h.addr())
	h.ip("link set dev eth0 up")
}

func (h *host) addr() string { return fmt.Sprint("192.0.2.", h.number) }
func (h *host) mac() string  { return fmt.Sprintf("02:00:00:00:00:%02x", h.number) }

// inside calls a function. The sockets and processes that its goroutine creates belong to the host.
func (h *host) inside(do func()) {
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

func (h *host) enter(namespace *os.File) {
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		h.t.Fatalf("enter a network namespace: %v", err)
	}
}

// ip runs a command of iproute2 on the host.
func (h *host) ip(format string, args ...any) {
	cmd := exec.Command(harness.Fetch(h.t, "ip"), strings.Fields(fmt.Sprintf(format, args...))...)
	h.inside(func() { harness.Run(h.t, time.Minute, cmd) })
}

// cut drops all packets between h and the others, until the caller calls heal. The packets go to a hardware address
// that no host has. So no sender gets an error, as it would from a missing route.
func (h *host) cut(others ...*host) (heal func()) {
	redirect := func(mac func(*host) string) {
		const command = "neighbour replace %s lladdr %s dev eth0 nud permanent"
		for _, other := range others {
			h.ip(command, other.addr(), mac(other))
		}
		for _, other := range others {
			other.ip(command, h.addr(), mac(h))
		}
	}
	redirect(func(*host) string { return "02:00:00:00:ff:ff" })
	return func() { redirect((*host).mac) }
}
