package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
)

// Authentication ends before any handler runs. These handlers get the requests of clients that are
// authenticated already, that try again too soon, or that need no authentication.

func saslHandshake(_ context.Context, _ *server.Request, _ *kmsg.SASLHandshakeRequest) (*kmsg.SASLHandshakeResponse, error) {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	resp.ErrorCode = kerr.IllegalSaslState.Code
	return resp, nil
}

func saslAuthenticate(_ context.Context, _ *server.Request, _ *kmsg.SASLAuthenticateRequest) (*kmsg.SASLAuthenticateResponse, error) {
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	resp.ErrorCode = kerr.IllegalSaslState.Code
	message := "SaslAuthenticate request received after successful authentication"
	resp.ErrorMessage = &message
	return resp, nil
}
