package api

import (
	"context"
	"crypto/hmac"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/tokens"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
	"github.com/gracchus-mq/gracchus/security/scram"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file describes the changes of ACLs, SCRAM users and delegation tokens for the audit log.

func (a auditor) createACLs(
	ctx context.Context, r *server.Request, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse, run runHandler,
) error {
	if err := run(ctx); err != nil {
		return err
	}
	for i, out := range resp.Results { // the response has the order of the request
		q := &req.Creations[i]
		a.record(r, aclChange(newValue, kmsg.DeleteACLsResponseResultMatchingACL{
			ErrorCode: out.ErrorCode, ErrorMessage: out.ErrorMessage,
			ResourceType: q.ResourceType, ResourceName: q.ResourceName, ResourcePatternType: q.ResourcePatternType,
			Principal: q.Principal, Host: q.Host, Operation: q.Operation, PermissionType: q.PermissionType,
		}))
	}
	return nil
}

// deleteACLs records each ACL that a filter has matched. A filter gets a line of its own only if it has failed.
func (a auditor) deleteACLs(
	ctx context.Context, r *server.Request, req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse, run runHandler,
) error {
	if err := run(ctx); err != nil {
		return err
	}
	orAny := func(s *string) string {
		if s == nil {
			return "(any)"
		}
		return *s
	}
	for i, out := range resp.Results {
		for _, matched := range out.MatchingACLs {
			a.record(r, aclChange(oldValue, matched))
		}
		if out.ErrorCode == 0 {
			continue
		}
		q := &req.Filters[i]
		a.record(r, aclChange(oldValue, kmsg.DeleteACLsResponseResultMatchingACL{
			ErrorCode: out.ErrorCode, ErrorMessage: out.ErrorMessage,
			ResourceType: q.ResourceType, ResourceName: orAny(q.ResourceName), ResourcePatternType: q.ResourcePatternType,
			Principal: orAny(q.Principal), Host: orAny(q.Host), Operation: q.Operation, PermissionType: q.PermissionType,
		}))
	}
	return nil
}

// aclChange describes an ACL with its result. value is newValue or oldValue.
func aclChange(value func(name, value string) audit.Value, m kmsg.DeleteACLsResponseResultMatchingACL) audit.Change {
	return newChange(resourceName(acl.ResourceType(m.ResourceType), m.ResourceName), m.ErrorCode, m.ErrorMessage,
		value("pattern", acl.PatternKind(m.ResourcePatternType).String()),
		value("permission", acl.Permission(m.PermissionType).String()),
		value("principal", m.Principal),
		value("host", m.Host),
		value("operation", acl.Operation(m.Operation).String()))
}

func (a auditor) alterUserScramCredentials(
	ctx context.Context, r *server.Request, req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse,
	run runHandler,
) error {
	ctx, updates := observeUpdates(ctx)
	if err := run(ctx); err != nil {
		return err
	}
	byUser := map[string][]audit.Value{}
	for _, d := range req.Deletions {
		byUser[d.Name] = append(byUser[d.Name], newValue(scram.Mechanism(d.Mechanism).String(), noValue))
	}
	for _, u := range req.Upsertions {
		byUser[u.Name] = append(byUser[u.Name], newValue(scram.Mechanism(u.Mechanism).String(), hiddenValue))
	}
	for _, out := range resp.Results {
		c := newChange(resourceName(acl.User, out.User), out.ErrorCode, out.ErrorMessage, byUser[out.User]...)
		update := updates.take(zkmeta.UserConfig(out.User))
		for i, v := range c.Values {
			if _, had := update.Before[v.Name]; had {
				c.Values[i].Old = new(hiddenValue)
			} else if update.Before != nil {
				c.Values[i].Old = new(noValue)
			}
		}
		a.recordUpdate(r, c, update)
	}
	return nil
}

func (a auditor) createDelegationToken(
	ctx context.Context, r *server.Request, req *kmsg.CreateDelegationTokenRequest, resp *kmsg.CreateDelegationTokenResponse, run runHandler,
) error {
	if err := run(ctx); err != nil {
		return err
	}
	renewers := lists.Map(req.Renewers, func(p kmsg.CreateDelegationTokenRequestRenewer) string {
		return p.PrincipalType + ":" + p.PrincipalName
	})
	c := newChange(resourceName(acl.DelegationToken, resp.TokenID), resp.ErrorCode, nil,
		newValue("owner", resp.PrincipalType+":"+resp.PrincipalName), newValue("renewers", strings.Join(renewers, ",")))
	if resp.ErrorCode == 0 {
		c.Values = append(c.Values, newValue("expiry", timeValue(resp.ExpiryTimestamp)))
	}
	a.record(r, c)
	return nil
}

func (a auditor) renewDelegationToken(
	ctx context.Context, r *server.Request, req *kmsg.RenewDelegationTokenRequest, resp *kmsg.RenewDelegationTokenResponse, run runHandler,
) error {
	before := a.tokenWith(req.HMAC)
	if err := run(ctx); err != nil {
		return err
	}
	a.record(r, expiryChange(before, resp.ErrorCode, resp.ExpiryTimestamp))
	return nil
}

func (a auditor) expireDelegationToken(
	ctx context.Context, r *server.Request, req *kmsg.ExpireDelegationTokenRequest, resp *kmsg.ExpireDelegationTokenResponse, run runHandler,
) error {
	before := a.tokenWith(req.HMAC)
	if err := run(ctx); err != nil {
		return err
	}
	a.record(r, expiryChange(before, resp.ErrorCode, resp.ExpiryTimestamp))
	return nil
}

func (a auditor) tokenWith(secret []byte) *zkmeta.DelegationToken {
	found, _ := a.Tokens.Tokens(func(t tokens.Token) bool { return hmac.Equal(t.HMAC, secret) }) // an error means that there are none
	if len(found) == 0 {
		return nil
	}
	return &found[0].DelegationToken
}

func expiryChange(before *zkmeta.DelegationToken, code int16, expiresMS int64) audit.Change {
	if before == nil {
		return newChange(resourceName(acl.DelegationToken, ""), code, nil)
	}
	expiry := oldValue("expiry", timeValue(before.ExpiresMS))
	if code == 0 {
		expiry.New = new(timeValue(expiresMS))
	}
	return newChange(resourceName(acl.DelegationToken, before.ID), code, nil, oldValue("owner", before.Owner.String()), expiry)
}

func timeValue(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
