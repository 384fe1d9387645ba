package schemas

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// The limits of one schema with its references.
const (
	maxSchema     = 1 << 20
	maxReferences = 100
	// maxName limits the length of a name with its namespace. The parsers repeat the namespace in every name inside it, so a long
	// one would take much memory.
	maxName = 500
)

var (
	errNotFound   = errors.New("is not in the registry")
	errForbidden  = errors.New("the registry does not allow this user to read it")
	errLongName   = errors.New("it has a name of more than 500 bytes")
	errHugeSchema = errors.New("with its references it has more than 1 MiB")
)

// outage is a failure of the registry as a whole, which affects all schemas.
type outage struct{ error }

// client speaks Confluent's REST API. It is not safe for concurrent use.
type client struct {
	settings *config.SchemaRegistry
	http     []*http.Client // for each URL
	current  int            // the index of the URL in use; it moves to the next URL after an outage
}

func newClient(settings *config.SchemaRegistry) (*client, error) {
	c := &client{settings: settings}
	for _, address := range settings.URLs {
		secure, err := tlsconf.ForURL(&settings.TLS, address)
		if err != nil {
			return nil, err
		}
		c.http = append(c.http, &http.Client{
			Transport: &http.Transport{
				Proxy:                  http.ProxyFromEnvironment,
				TLSClientConfig:        secure,
				IdleConnTimeout:        30 * time.Second,
				MaxResponseHeaderBytes: 64 << 10,
			},
			// Follow no redirects, so that the password goes only to the configured URLs.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		})
	}
	return c, nil
}

func (c *client) close() {
	for _, h := range c.http {
		h.CloseIdleConnections()
	}
}

// fetch gets a schema with its references. After an outage it tries the next URL, until it has tried all.
func (c *client) fetch(ctx context.Context, id int32, subject string) (s *sources, err error) {
	for range c.http {
		limited, cancel := context.WithTimeout(ctx, c.settings.Timeout)
		d := download{client: c, seen: map[reference]bool{}, got: map[string]*response{}}
		s = &d.sources
		err = d.run(limited, id, subject)
		cancel()
		if !errors.As(err, new(outage)) {
			break
		}
		c.current = (c.current + 1) % len(c.http)
	}
	return s, err
}

// response is the JSON body of the registry's responses.
type response struct {
	Schema, SchemaType string
	References         []reference
	Subject            string
	Message            string // of an error
}

// get sends one request to the current URL. If the whole registry seems to fail, the error has the type outage.
func (c *client) get(ctx context.Context, path string) (*response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.settings.URLs[c.current]+path, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if c.settings.User != "" {
		req.SetBasicAuth(c.settings.User, string(c.settings.Password))
	}
	const maxBody = 3 * maxSchema // the escapes of JSON make a schema's text longer
	var body []byte
	resp, err := c.http[c.current].Do(req)
	if err == nil {
		defer resp.Body.Close()
		body, err = io.ReadAll(io.LimitReader(resp.Body, maxBody+1))
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // without the URL
	}
	switch {
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, c.outagef("did not respond within %v", c.settings.Timeout)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return nil, c.outagef("has a certificate that is not trusted: %v; name its CA in the trust store for the registry", err)
	case err != nil:
		return nil, c.outagef("cannot be reached: %v", err)
	case len(body) > maxBody:
		return nil, errHugeSchema
	}
	return c.parseResponse(resp, body)
}

// parseResponse returns the schema in a response, or the error that its status means.
func (c *client) parseResponse(resp *http.Response, body []byte) (*response, error) {
	r := new(response)
	// A status of 404 or 500 counts as the registry's answer about this schema only if the body is JSON.
	isJSON := json.Unmarshal(body, r) == nil
	switch status := resp.StatusCode; {
	case status == http.StatusUnauthorized && c.settings.User == "":
		return nil, c.outagef("needs a user and a password")
	case status == http.StatusUnauthorized:
		return nil, c.outagef("refuses the user or the password")
	case status == http.StatusForbidden:
		return nil, fmt.Errorf("%w: %s %s", errForbidden, resp.Status, r.Message)
	case status == http.StatusNotFound && isJSON:
		return nil, errNotFound
	case status/100 == 3:
		return nil, c.outagef("redirects to %q; configure that address", resp.Header.Get("Location"))
	case status == http.StatusInternalServerError && isJSON:
		return nil, fmt.Errorf("the registry responds with %s: %s", resp.Status, r.Message)
	case status != http.StatusOK:
		return nil, c.outagef("responds with %s %s", resp.Status, r.Message)
	case !isJSON || r.Schema == "":
		return nil, c.outagef("responds with something that is no schema; check the URL")
	}
	return r, nil
}

// outagef returns an outage of the current URL.
func (c *client) outagef(format string, args ...any) error {
	return outage{fmt.Errorf("the schema registry at %s %s", c.settings.URLs[c.current], brief(fmt.Sprintf(format, args...)))}
}
