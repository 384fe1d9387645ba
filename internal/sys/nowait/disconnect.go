package nowait

import (
	"errors"
	"syscall"
)

// IsDisconnect reports whether the error of a socket only means that the peer has disconnected.
func IsDisconnect(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
