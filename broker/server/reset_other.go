//go:build !linux

package server

import "syscall"

// resetAfterClose does nothing on this system, where a reset would discard unsent responses.
func resetAfterClose(syscall.RawConn) {}
