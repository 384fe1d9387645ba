package oauth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// tokenEndpoint is the server at cfg.TokenURL, which gives the broker a token for its client id and secret.
type tokenEndpoint struct {
	cfg     config.OAuth
	options map[string]string // of the OAuthBearerLoginModule
	client  *http.Client
	form    url.Values // the body of each request
}

func newTokenEndpoint(cfg config.OAuth, options map[string]string, client Client) (*tokenEndpoint, error) {
	for _, name := range []string{"clientId", "clientSecret"} {
		if strings.TrimSpace(options[name]) == "" {
			return nil, fmt.Errorf("the option %s is missing: it is needed to get tokens from %s", name, redacted(cfg.TokenURL))
		}
	}
	client.ConnectTimeout = cfg.LoginConnectTimeout
	client.ReadTimeout = cfg.LoginReadTimeout
	form := url.Values{"grant_type": {"client_credentials"}}
	if scope := strings.TrimSpace(options["scope"]); scope != "" {
		form.Set("scope", scope)
	}
	return &tokenEndpoint{cfg: cfg, options: options, client: client.http(), form: form}, nil
}

// errFinal marks errors that another attempt would get too.
var errFinal = errors.New("the server refuses")

// request asks for a token, and returns the server's response. It tries again until sasl.login.retry.backoff.max.ms have passed.
func (e *tokenEndpoint) request(ctx context.Context) ([]byte, error) {
	end := time.Now().Add(e.cfg.LoginRetryBackoffMax)
	retry := backoff.Policy{First: max(e.cfg.LoginRetryBackoff, time.Millisecond), Max: e.cfg.LoginRetryBackoffMax}
	for pause := retry.First; ; pause = retry.Next(pause) {
		response, err := e.requestOnce(ctx)
		if err == nil {
			return response, nil
		}
		left := time.Until(end)
		if errors.Is(err, errFinal) || left <= 0 {
			return nil, err
		}
		if async.Sleep(ctx, min(pause, left)) != nil {
			return nil, err // ctx has ended; the error of the last attempt says more than that
		}
	}
}

// requestOnce sends one request for a token. The error wraps errFinal if the server's status shows that a retry is useless.
func (e *tokenEndpoint) requestOnce(ctx context.Context) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.cfg.TokenURL, strings.NewReader(e.form.Encode()))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json")
	request.Header.Set("Cache-Control", "no-cache")
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.SetBasicAuth(strings.TrimSpace(e.options["clientId"]), strings.TrimSpace(e.options["clientSecret"]))
	status, body, err := do(e.client, request)
	switch {
	case err != nil:
		return nil, err
	case status == http.StatusOK || status == http.StatusCreated:
		return body, nil
	case status/100 == 5 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests:
		return nil, fmt.Errorf("%s responds with the status %d%s", redacted(e.cfg.TokenURL), status, oauthError(body))
	}
	return nil, fmt.Errorf("%w: %s responds with the status %d%s", errFinal, redacted(e.cfg.TokenURL), status, oauthError(body))
}

// oauthError returns the end of an error message, with the error code in a server's response, such as invalid_client. It
// returns "" if the response has no code, or one that is too long for a message.
func oauthError(body []byte) string {
	var response struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(body, &response) != nil || response.Error == "" || len(response.Error) > 100 {
		return ""
	}
	return fmt.Sprintf(" and the error %q", response.Error)
}
