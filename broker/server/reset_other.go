//go:build !linux

package server

import "net"

// resetAfterClose does nothing on this system, where a reset would discard unsent responses.
func resetAfterClose(net.Conn) {}
