package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
)

// Authentication ends before any handler runs. These handlers get the requests of clients that are
// authenticated already, that try again too soon, or that need no authentication.

func saslHandshake(_ context.Context, _ *server.Request, _ *kmsg.SASLHandshakeRequest, resp *kmsg.SASLHandshakeResponse) error {
	resp.ErrorCode = kerr.IllegalSaslState.Code
	return nil
}

func saslAuthenticate(_ context.Context, _ *server.Request, _ *kmsg.SASLAuthenticateRequest, resp *kmsg.SASLAuthenticateResponse) error {
	resp.ErrorCode = kerr.IllegalSaslState.Code
	resp.ErrorMessage = stringPtr("SaslAuthenticate request received after successful authentication")
	return nil
}
