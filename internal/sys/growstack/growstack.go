// Package growstack enlarges the stack of a goroutine at once.
//
// A goroutine begins with a small stack. When that is full, the runtime copies it to one of twice the
// size, and corrects all pointers into it. On the way from a request to the end of a log this happens
// twice, with twenty calls on the stack, and takes longer than the append. At the beginning of a
// goroutine there is nothing to copy.
package growstack

import "runtime"

// ForAppend makes room for the calls of an append. Call it first in a short-lived goroutine that
// appends.
//
//go:noinline
func ForAppend() {
	var room [6 << 10]byte
	runtime.KeepAlive(&room)
}

// ForHandshake makes room for a TLS handshake.
//
//go:noinline
func ForHandshake() {
	var room [12 << 10]byte
	runtime.KeepAlive(&room)
}
