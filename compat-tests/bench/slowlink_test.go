package main

import (
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A proxy could not delay the handshake.
func TestSlowLinkDelaysTCP(t *testing.T) {
	if err := unix.Access("/dev/net/tun", unix.W_OK); err != nil {
		t.Skip("this needs /dev/net/tun")
	}
	if rerunInNewNetwork(t) {
		return
	}
	startSlowLink(t)
	listener, err := net.Listen("tcp", nearAddr+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	begin := time.Now()
	conn, err := net.DialTimeout("tcp", strings.Replace(listener.Addr().String(), nearAddr, farAddr, 1), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if took := time.Since(begin); took < roundTrip {
		t.Errorf("the handshake took %v, want at least %v", took, roundTrip)
	}
}
