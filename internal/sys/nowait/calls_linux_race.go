//go:build linux && (amd64 || arm64) && race

package nowait

import "syscall"

// A send must come before the receive of its data. Package syscall reports this order to the
// race detector; raw system calls do not.

func read(socket uintptr, p []byte) (int, error) { return syscall.Read(int(socket), p) }

// send uses Write, the only sending call that reports it. The flags are only an optimization.
func send(socket uintptr, b []byte, _ int) (int, error) { return syscall.Write(int(socket), b) }
