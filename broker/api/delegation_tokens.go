package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/tokens"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// mayUseTokens reports whether a client may ask for delegation tokens. It must have authenticated with SASL or a TLS
// certificate, and not with another token.
func mayUseTokens(r *server.Request) bool {
	if r.ByToken() {
		return false
	}
	if strings.HasPrefix(r.Listener.Protocol, "SASL_") {
		return true
	}
	return r.Listener.Protocol == "SSL" && r.Principal != protocol.Anonymous
}

// createDelegationToken makes a token. Any client that has the token can authenticate as the token's owner.
func (h *securityHandlers) createDelegationToken(
	ctx context.Context, r *server.Request, req *kmsg.CreateDelegationTokenRequest, resp *kmsg.CreateDelegationTokenResponse,
) error {
	owner := r.Principal
	if req.OwnerPrincipalName != nil && *req.OwnerPrincipalName != "" {
		owner = protocol.Principal{Name: *req.OwnerPrincipalName}
		if req.OwnerPrincipalType != nil {
			owner.Type = *req.OwnerPrincipalType
		}
	}
	t, err := h.createToken(ctx, r, owner, req)
	resp.PrincipalType = owner.Type
	resp.PrincipalName = owner.Name
	resp.TokenRequesterPrincipalType = r.Principal.Type
	resp.TokenRequesterPrincipalName = r.Principal.Name
	resp.ErrorCode = h.codes.of(err)
	if err != nil {
		resp.IssueTimestamp = -1
		resp.ExpiryTimestamp = -1
		resp.MaxTimestamp = -1
		return nil
	}
	resp.IssueTimestamp = t.IssuedMS
	resp.ExpiryTimestamp = t.ExpiresMS
	resp.MaxTimestamp = t.MaxMS
	resp.TokenID = t.ID
	resp.HMAC = t.HMAC
	return nil
}

func (h *securityHandlers) createToken(
	ctx context.Context, r *server.Request, owner protocol.Principal, req *kmsg.CreateDelegationTokenRequest,
) (tokens.Token, error) {
	if !mayUseTokens(r) {
		return tokens.Token{}, kerr.DelegationTokenRequestNotAllowed
	}
	// A token for another user needs a right on that user.
	if owner != r.Principal && !authorizeOne(r, acl.CreateTokens, acl.User, owner.String()) {
		return tokens.Token{}, kerr.DelegationTokenAuthorizationFailed
	}
	renewers := make([]protocol.Principal, len(req.Renewers))
	for i, p := range req.Renewers {
		renewers[i] = protocol.Principal{Type: p.PrincipalType, Name: p.PrincipalName}
	}
	if slices.ContainsFunc(renewers, func(p protocol.Principal) bool { return p.Type != protocol.UserType }) {
		return tokens.Token{}, kerr.InvalidPrincipalType
	}
	return h.tokens.Create(ctx, owner, r.Principal, renewers, req.MaxLifetimeMillis)
}

func (h *securityHandlers) renewDelegationToken(
	ctx context.Context, r *server.Request, req *kmsg.RenewDelegationTokenRequest, resp *kmsg.RenewDelegationTokenResponse,
) error {
	if !mayUseTokens(r) {
		resp.ErrorCode = kerr.DelegationTokenRequestNotAllowed.Code
		resp.ExpiryTimestamp = -1
		return nil
	}
	expires, err := h.tokens.Renew(ctx, r.Principal, req.HMAC, req.RenewTimeMillis)
	resp.ErrorCode = h.codes.of(err)
	resp.ExpiryTimestamp = expires
	return nil
}

func (h *securityHandlers) expireDelegationToken(
	ctx context.Context, r *server.Request, req *kmsg.ExpireDelegationTokenRequest, resp *kmsg.ExpireDelegationTokenResponse,
) error {
	if !mayUseTokens(r) {
		resp.ErrorCode = kerr.DelegationTokenRequestNotAllowed.Code
		resp.ExpiryTimestamp = -1
		return nil
	}
	expires, err := h.tokens.Expire(ctx, r.Principal, req.HMAC, req.ExpiryPeriodMillis)
	resp.ErrorCode = h.codes.of(err)
	resp.ExpiryTimestamp = expires
	return nil
}

// describeDelegationToken returns the tokens that the sender may see, with their secrets.
func (h *securityHandlers) describeDelegationToken(
	_ context.Context, r *server.Request, req *kmsg.DescribeDelegationTokenRequest, resp *kmsg.DescribeDelegationTokenResponse,
) error {
	if !mayUseTokens(r) {
		resp.ErrorCode = kerr.DelegationTokenRequestNotAllowed.Code
		return nil
	}
	found, err := h.tokens.Tokens(func(t tokens.Token) bool { return isRequested(req, t) && h.maySeeToken(r, t) })
	resp.ErrorCode = h.codes.of(err)
	for _, t := range found {
		out := kmsg.DescribeDelegationTokenResponseTokenDetail{
			PrincipalType:               t.Owner.Type,
			PrincipalName:               t.Owner.Name,
			TokenRequesterPrincipalType: t.Requester.Type,
			TokenRequesterPrincipalName: t.Requester.Name,
			IssueTimestamp:              t.IssuedMS,
			ExpiryTimestamp:             t.ExpiresMS,
			MaxTimestamp:                t.MaxMS,
			TokenID:                     t.ID,
			HMAC:                        t.HMAC,
		}
		for _, p := range t.Renewers {
			renewer := kmsg.DescribeDelegationTokenResponseTokenDetailRenewer{PrincipalType: p.Type, PrincipalName: p.Name}
			out.Renewers = append(out.Renewers, renewer)
		}
		resp.TokenDetails = append(resp.TokenDetails, out)
	}
	return nil
}

// isRequested reports whether a request asks for a token: a null list of owners asks for all tokens, an empty list for none.
// A principal in req.Owners matches the tokens that it owns, and also those that it has requested or is allowed to renew.
func isRequested(req *kmsg.DescribeDelegationTokenRequest, t tokens.Token) bool {
	return req.Owners == nil || slices.ContainsFunc(req.Owners, func(o kmsg.DescribeDelegationTokenRequestOwner) bool {
		return t.Concerns(protocol.Principal{Type: o.PrincipalType, Name: o.PrincipalName})
	})
}

// maySeeToken reports whether the sender is the token's owner, requester or renewer, or has an ACL that lets it see the token.
func (h *securityHandlers) maySeeToken(r *server.Request, t tokens.Token) bool {
	return t.Concerns(r.Principal) ||
		r.Allows(acl.Describe, acl.DelegationToken, t.ID) ||
		r.Allows(acl.DescribeTokens, acl.User, t.Owner.String())
}
