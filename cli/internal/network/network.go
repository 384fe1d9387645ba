// Package network lets the tests of commands replace the host's network with a simulated one.
package network

import (
	"context"
	"net"
)

// Dial, unless it is nil, opens the connections of all commands to brokers. Only tests set it, and they must not run in parallel.
var Dial func(ctx context.Context, address string) (net.Conn, error)
