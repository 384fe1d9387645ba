package network

import (
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// A client that connects to FarAddr reaches a listener on NearAddr over the slow link.
const NearAddr, FarAddr = "192.0.2.1", "192.0.2.2"

const (
	RoundTrip   = 50 * time.Millisecond
	linkMTU     = 9000    // with smaller packets, the link would take much of a core
	linkPackets = 1 << 14 // far more than TCP has in flight
)

// StartSlowLink adds a TUN device that delays each IP packet. So TCP sees the round trip, which it would not with a proxy.
// Not every kernel has netem. The process must have its own network namespace.
func StartSlowLink(t harness.TB) {
	device, err := openTUN("slow")
	if err != nil {
		t.Fatalf("create a TUN device: %v", err)
	}
	t.Cleanup(func() { device.Close() })
	h := &Host{t: t}
	h.adoptNamespace()
	h.ip("address add %s peer %s dev slow", NearAddr, FarAddr)
	h.ip("link set dev slow mtu %d txqueuelen %d up", linkMTU, linkPackets)
	go reflectPackets(device)
}

func openTUN(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// reflectPackets returns each IPv4 packet to the kernel after half a round trip, until the device is closed.
// It swaps the two addresses, which changes no checksum.
func reflectPackets(device *os.File) {
	type packet struct {
		bytes []byte
		due   time.Time
	}
	inFlight := make(chan packet, linkPackets)
	defer close(inFlight)
	go func() {
		for p := range inFlight {
			time.Sleep(time.Until(p.due))
			_, _ = device.Write(p.bytes) // TCP repeats a lost packet
		}
	}()
	const source, destination, header = 12, 16, 20 // offsets in a packet
	for p := make([]byte, linkMTU); ; {
		n, err := device.Read(p)
		if err != nil {
			return
		}
		if version := p[0] >> 4; n >= header && version == 4 {
			swapped := slices.Concat(p[:source], p[destination:header], p[source:destination], p[header:n])
			inFlight <- packet{swapped, time.Now().Add(RoundTrip / 2)}
		}
	}
}
