package oauth

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"
)

// maxDocument limits the bytes of a response or file. Reads ask for one byte more, to notice a document that is too large.
const maxDocument = 1 << 20

// Client reads documents, such as an issuer's public keys, from an OAuth server or a file.
type Client struct {
	// TLS is the configuration for https servers. With nil, the CAs of this host are trusted.
	TLS *tls.Config
	// ConnectTimeout and ReadTimeout limit one attempt; 0 means that only the context does.
	ConnectTimeout, ReadTimeout time.Duration
}

func (c Client) http() *http.Client {
	dialer := net.Dialer{Timeout: c.ConnectTimeout}
	transport := &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		DialContext:       dialer.DialContext,
		TLSClientConfig:   c.TLS,
		DisableKeepAlives: true, // requests are rare
		ForceAttemptHTTP2: true,
	}
	return &http.Client{
		Transport: transport,
		Timeout:   c.ReadTimeout,
		CheckRedirect: func(next *http.Request, before []*http.Request) error {
			if before[0].Method != http.MethodGet {
				return http.ErrUseLastResponse // a POST asks for a token; its credentials must not go to another address
			}
			const maxRedirects = 5
			if len(before) > maxRedirects || next.URL.Scheme != before[0].URL.Scheme {
				return errors.New("it is redirected too often, or between http and https")
			}
			return nil
		},
	}
}

// get returns a function that reads an http, https or file URL.
func (c Client) get(address string) func(ctx context.Context) ([]byte, error) {
	client := c.http()
	return func(ctx context.Context) ([]byte, error) {
		if path, ok := filePath(address); ok {
			return readFile(path)
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
		if err != nil {
			return nil, err
		}
		request.Header.Set("Accept", "application/json")
		status, body, err := do(client, request)
		if err == nil && status != http.StatusOK {
			err = fmt.Errorf("%s responds with the status %d", redacted(address), status)
		}
		return body, err
	}
}

// do sends a request and reads the response. Errors never quote the response, which may have a token.
func do(client *http.Client, request *http.Request) (status int, body []byte, err error) {
	response, err := client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxDocument+1))
	if err != nil {
		return 0, nil, fmt.Errorf("read the response of %s: %w", request.URL.Redacted(), err)
	}
	if len(body) > maxDocument {
		return 0, nil, fmt.Errorf("the response of %s is larger than %d bytes", request.URL.Redacted(), maxDocument)
	}
	return response.StatusCode, body, nil
}

// redacted returns a URL for logs and errors, with its password hidden.
func redacted(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "[a URL that is not valid]"
	}
	return u.Redacted()
}

func filePath(address string) (string, bool) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "file" {
		return "", false
	}
	return u.Path, true
}

func readFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxDocument+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxDocument {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, maxDocument)
	}
	return data, nil
}
