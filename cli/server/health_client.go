package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/gracchus-mq/gracchus/broker/web"
)

// healthClient asks a broker about its health.
type healthClient struct {
	encodingHint string // is appended to the error if the broker refuses the password
	url          string
	local        bool         // it connects through the broker's socket on this host
	wanted       web.Identity // a hash of the expected broker's listeners and log.dirs; "" if any broker may respond
	http         http.Client
}

const (
	healthTimeout = 10 * time.Second
	// briefTimeout limits the request to /safe-to-stop if the exit code does not depend on it.
	briefTimeout = 4 * time.Second
)

var errNoResponse = errors.New("no broker responds")

// all runs the three health checks. If the broker does not respond, that is no error, but is reported in h.noResponse.
// requireSafe is the flag --safe-to-stop.
func (c *healthClient) all(ctx context.Context, requireSafe bool) (h health, err error) {
	h.url = c.url
	if c.local {
		h.url, err = c.consoleURL(ctx) // c.url is only a placeholder, so ask for an address to show
		if err != nil {
			return health{noResponse: err}, nil
		}
	}
	err = c.askChecks(ctx, &h, requireSafe)
	if errors.Is(err, errNoResponse) {
		return health{url: h.url, noResponse: err}, nil
	}
	return h, err
}

// askChecks stores the three responses in h. It stops at the first error.
func (c *healthClient) askChecks(ctx context.Context, h *health, requireSafe bool) (err error) {
	if h.works, err = c.ask(ctx, "/healthz"); err != nil {
		return err
	}
	if h.serves, err = c.ask(ctx, "/readyz"); err != nil {
		return err
	}
	h.safe, err = c.askSafeToStop(ctx, requireSafe)
	return err
}

// askSafeToStop asks /safe-to-stop. A timeout counts as the answer "no", and not as a dead broker: this check waits for
// ZooKeeper, and a broker that cannot reach ZooKeeper still serves clients.
func (c *healthClient) askSafeToStop(ctx context.Context, requireSafe bool) (healthResponse, error) {
	bounded := *c
	if !requireSafe {
		bounded.http.Timeout = briefTimeout
	}
	a, err := bounded.ask(ctx, "/safe-to-stop")
	if !errors.Is(err, context.DeadlineExceeded) {
		return a, err
	}
	reason := fmt.Sprintf("the broker could not tell within %v; check that it reaches ZooKeeper", bounded.http.Timeout)
	report, err := json.Marshal(web.SafetyReport{Reason: reason})
	return healthResponse{text: reason, json: report}, err
}

// consoleURL returns the address of a broker's HTTP port, which also serves its console, or "" if it has none.
func (c *healthClient) consoleURL(ctx context.Context) (string, error) {
	resp, body, err := c.get(ctx, "/url", "text/plain")
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%w: the socket says %s", errNoResponse, resp.Status)
	}
	return strings.TrimSpace(string(body)), err
}

// ask runs one health check. It sends two requests: one for the text, and one for the JSON.
func (c *healthClient) ask(ctx context.Context, path string) (a healthResponse, err error) {
	textStatusIsOK, body, err := c.getCheck(ctx, path, "text/plain")
	if err != nil {
		return a, err
	}
	a.yes = textStatusIsOK
	a.text = strings.TrimSpace(string(body))

	jsonStatusIsOK, body, err := c.getCheck(ctx, path, "application/json")
	switch {
	case err != nil:
		return a, err
	case !json.Valid(body):
		return a, fmt.Errorf("%s is not the HTTP port of a Gracchus broker: %s responds without JSON; name the port with --url", c.url, path)
	case jsonStatusIsOK && !saysYes(body):
		return a, fmt.Errorf("%s is not the HTTP port of a Gracchus broker: %s responds with other JSON; name the port with --url",
			c.url, path)
	}
	a.json = json.RawMessage(strings.TrimSpace(string(body)))
	if textStatusIsOK && !jsonStatusIsOK {
		a.yes = false
		a.text = "the response has just changed; ask again"
	}
	return a, nil
}

// getCheck sends one request of a health check. It fails unless the wanted broker responds with the status 200 (yes) or 503 (no).
func (c *healthClient) getCheck(ctx context.Context, path, kind string) (statusIsOK bool, body []byte, err error) {
	resp, body, err := c.get(ctx, path, kind)
	switch {
	case err != nil:
		return false, nil, err
	case c.wanted.Differs(web.Identity(resp.Header.Get(web.IdentityHeader))):
		return false, nil, fmt.Errorf("%w with these settings: %s belongs to another broker, with other listeners and log.dirs. "+
			"If yours runs, give the same --override as to gracchus start, or give the address of its console to --url",
			errNoResponse, c.url)
	case resp.StatusCode == http.StatusUnauthorized:
		return false, nil, fmt.Errorf("%s%s needs authentication, because metrics.listener.login is true: "+
			"run this command as the broker's user or as root, or give it a name and a password with --command-config%s",
			c.url, path, c.encodingHint)
	case resp.StatusCode == http.StatusForbidden, resp.StatusCode == http.StatusTooManyRequests:
		return false, nil, fmt.Errorf("%s%s refuses to respond: %s", c.url, path, strings.TrimSpace(string(body)))
	case resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusServiceUnavailable:
		return false, nil, fmt.Errorf("%s is not the HTTP port of a Gracchus broker: %s responds with %s; name the port with --url",
			c.url, path, resp.Status)
	}
	return resp.StatusCode == http.StatusOK, body, nil
}

// saysYes reports whether body is the JSON of a health check that has passed. The status 200 alone could come from any program.
func saysYes(body []byte) bool {
	var result struct{ OK, Safe bool }
	err := json.Unmarshal(body, &result)
	return err == nil && (result.OK || result.Safe)
}

// get reads a response. The error wraps errNoResponse if there was none.
func (c *healthClient) get(ctx context.Context, path, kind string) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url+path, nil)
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Accept", kind)
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, nil, c.explain(err)
	}
	defer resp.Body.Close()
	const most = 1 << 20
	body, err := io.ReadAll(io.LimitReader(resp.Body, most))
	if err != nil {
		return nil, nil, c.explain(err)
	}
	return resp, body, nil
}

// explain turns the error of a request into one that wraps errNoResponse, unless the user has cancelled the command.
func (c *healthClient) explain(err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	if op, ok := errors.AsType[*url.Error](err); ok {
		err = op.Err
	}
	switch {
	case c.local:
		return fmt.Errorf("%w: %w", errNoResponse, err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("%w at %s: it does not run, or its log names another address of its console (give that to --url)",
			errNoResponse, c.url)
	}
	return fmt.Errorf("%w at %s: %w", errNoResponse, c.url, err)
}
