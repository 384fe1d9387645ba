package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/config"
)

// A running broker serves HTTP on a Unix socket in one of its log directories. This file has the client, which commands on the
// same host use. The host name in its URLs is ignored.

// Renewal says what a listener did when the broker read its stores again.
type Renewal = listener.Renewal

// RenewCertificates makes the running broker with these settings read the files of its key stores and
// trust stores again. It returns what each listener with TLS has done, sorted by name.
func RenewCertificates(ctx context.Context, settings *config.Settings) ([]Renewal, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://broker/certificates", nil)
	if err != nil {
		return nil, err
	}
	client := http.Client{Transport: LocalTransport(settings)}
	response, err := client.Do(request)
	if err != nil {
		return nil, errors.Unwrap(err) // drops the *url.Error around the cause, whose made-up URL would confuse the user
	}
	defer response.Body.Close()
	var renewals []Renewal
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1000))
		return nil, fmt.Errorf("the broker responds with %s: %s", response.Status, strings.TrimSpace(string(text)))
	}
	if err := json.NewDecoder(response.Body).Decode(&renewals); err != nil {
		return nil, fmt.Errorf("the response of the broker cannot be read: %w", err)
	}
	return renewals, nil
}

// LocalTransport returns a way to send HTTP requests to the running broker with these settings, on the
// same host and without authentication. Only the broker's user and root can use it. The broker serves /certificates,
// /healthz, /readyz and /safe-to-stop, and /url with the address of the console.
func LocalTransport(settings *config.Settings) http.RoundTripper {
	dirs := settings.Broker().Storage.Dirs
	return &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			for _, dir := range dirs {
				socket := filepath.Join(dir, controlSocket)
				conn, err := hostenv.DialLocal(ctx, socket)
				switch {
				case err == nil:
					return conn, nil
				case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
					// No broker listens there. Try the next directory.
				case errors.Is(err, fs.ErrPermission):
					return nil, fmt.Errorf("connect to the broker at %s: %w; run this command as the broker's user, or as root", socket, err)
				default:
					return nil, fmt.Errorf("connect to the broker at %s: %w", socket, err)
				}
			}
			return nil, fmt.Errorf("no broker runs in %s: give the same server.properties and the same --override as to gracchus start",
				strings.Join(dirs, ", "))
		},
	}
}
