package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/users"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// describeUserScramCredentials returns the SCRAM mechanisms for which users have credentials.
func (h *securityHandlers) describeUserScramCredentials(
	ctx context.Context, r *server.Request, req *kmsg.DescribeUserSCRAMCredentialsRequest, resp *kmsg.DescribeUserSCRAMCredentialsResponse,
) error {
	if err := clusterError(r, acl.Describe); err != nil {
		resp.ErrorCode = h.codes.of(err)
		for range req.Users { // as in Kafka, each user gets a result with the error, but without the user's name
			resp.Results = append(resp.Results, kmsg.DescribeUserSCRAMCredentialsResponseResult{ErrorCode: resp.ErrorCode})
		}
		return nil
	}
	var found []users.User
	var err error
	if len(req.Users) == 0 {
		found, err = h.users.All(ctx)
	} else {
		found, err = h.users.Describe(ctx, namesOf(req.Users, func(u *kmsg.DescribeUserSCRAMCredentialsRequestUser) string { return u.Name }))
	}
	resp.ErrorCode, resp.ErrorMessage = h.codes.withEmptyMessageOnSuccess(err)
	for _, u := range found {
		out := kmsg.DescribeUserSCRAMCredentialsResponseResult{User: u.Name}
		out.ErrorCode, out.ErrorMessage = h.codes.withEmptyMessageOnSuccess(u.Err)
		for _, c := range u.Credentials {
			info := kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: int8(c.Mechanism), Iterations: int32(c.Iterations)}
			out.CredentialInfos = append(out.CredentialInfos, info)
		}
		resp.Results = append(resp.Results, out)
	}
	return nil
}

// alterUserScramCredentials sets and deletes the passwords of users. Only the controller serves this request, as Kafka's
// clients expect.
func (h *securityHandlers) alterUserScramCredentials(
	ctx context.Context, r *server.Request, req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse,
) error {
	var changes []users.Change
	for _, d := range req.Deletions {
		changes = append(changes, users.Change{User: d.Name, Mechanism: scram.Mechanism(d.Mechanism), Delete: true})
	}
	for _, u := range req.Upsertions {
		changes = append(changes, users.Change{
			User:           u.Name,
			Mechanism:      scram.Mechanism(u.Mechanism),
			Salt:           u.Salt,
			SaltedPassword: u.SaltedPassword,
			Iterations:     u.Iterations,
		})
	}
	var refusal error
	if _, active := h.controller.Active(); active {
		refusal = clusterError(r, acl.Alter)
	} else {
		refusal = kerr.NotController
	}
	for _, u := range h.alterUsers(ctx, changes, refusal) {
		out := kmsg.AlterUserSCRAMCredentialsResponseResult{User: u.User}
		out.ErrorCode, out.ErrorMessage = h.codes.withEmptyMessageOnSuccess(u.Err)
		resp.Results = append(resp.Results, out)
	}
	succeeded := func(result kmsg.AlterUserSCRAMCredentialsResponseResult) bool { return result.ErrorCode == 0 }
	if slices.ContainsFunc(resp.Results, succeeded) {
		h.catchUp(ctx)
	}
	return nil
}

// alterUsers makes the changes. If refusal is not nil, it makes none, and each user gets that error.
func (h *securityHandlers) alterUsers(ctx context.Context, changes []users.Change, refusal error) (results []users.Result) {
	if refusal == nil {
		return h.users.Alter(ctx, changes)
	}
	seen := map[string]bool{}
	for _, c := range changes {
		if !seen[c.User] {
			seen[c.User] = true
			results = append(results, users.Result{User: c.User, Err: refusal})
		}
	}
	return results
}
