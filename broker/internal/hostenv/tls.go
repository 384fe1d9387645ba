package hostenv

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// Handshake runs the client's side of a TLS handshake on conn.
func Handshake(ctx context.Context, conn net.Conn, settings *tls.Config) (net.Conn, error) {
	encrypted := tls.Client(nowait.Wrap(conn), settings) // nowait makes reads and writes cheaper
	if err := encrypted.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake with %s: %w", conn.RemoteAddr(), tlsconf.Explain(err))
	}
	return encrypted, nil
}
