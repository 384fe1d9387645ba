package bucket

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

const (
	connectTimeout  = 10 * time.Second
	idleConnections = 128     // the default of Env.IdleConnections
	maxFileBytes    = 4 << 20 // the largest file with certificates or credentials
)

// newTransport returns the HTTP transport for requests to the bucket. It speaks only HTTP/1.1, so each transfer has its own
// connection. (net/http does not try HTTP/2 if DialContext is set.)
func newTransport(env Env) (*http.Transport, error) {
	// An environment variable names a file of the real file system, even if the broker runs on a simulated one.
	roots, err := readAuthorities(vfs.OS(), os.Getenv("AWS_CA_BUNDLE"))
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, connectTimeout)
			defer cancel()
			conn, err := env.Dial(ctx, address)
			if err != nil {
				return nil, err
			}
			return &bulkConn{Conn: conn}, nil
		},
		TLSClientConfig:        &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout:    connectTimeout,
		MaxIdleConnsPerHost:    cmp.Or(env.IdleConnections, idleConnections),
		IdleConnTimeout:        time.Minute,
		MaxResponseHeaderBytes: 64 << 10,
		DisableCompression:     true,
	}, nil
}

// readAuthorities returns the certificates of a PEM file. If file is "", it returns nil. TLS then trusts the system's certificates.
func readAuthorities(fsys vfs.FS, file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	data, err := vfs.ReadFile(fsys, file, maxFileBytes)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	text, err := properties.Text(data) // converts the file to UTF-8 if it has a byte order mark
	hasCertificates := false
	if err == nil { // a file that cannot be converted counts as one without certificates
		hasCertificates = roots.AppendCertsFromPEM([]byte(text))
	}
	if !hasCertificates {
		return nil, errors.New(file + " has no certificate in PEM format")
	}
	return roots, nil
}
