package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// validateAndOrder asks the brokers whether they would accept the plan, and returns its steps in the order in which to run them.
// An authorization error is only a warning if the file grants this user rights that the plan needs. The steps then begin with
// these ACLs.
func (r *run) validateAndOrder(ctx context.Context) ([]declared.Step, error) {
	if r.plan.ChangesACLs() {
		if err := r.call(ctx, r.checkMayChangeACLs); err != nil {
			return nil, err
		}
	}
	err := r.validate(ctx)
	if !admin.IsDenial(err) { // success, or a failure that no ACL can mend
		return r.plan.Order(nil), err // nil: no ACLs have to be moved to the front
	}
	grantsForThisUser := r.plan.OwnGrants()
	if len(grantsForThisUser) == 0 {
		return nil, err
	}
	output.Warn(r.notes, "the brokers can check the changes only when the file's ACLs have given this user the rights for them: "+err.Error())
	return r.plan.Order(grantsForThisUser), nil
}

// checkMayChangeACLs checks the user's rights, because the requests that change ACLs have no validate-only mode.
func (r *run) checkMayChangeACLs(ctx context.Context) error {
	allowed, err := admin.ClusterOperations(ctx, r)
	if err == nil && !allowed.Has(acl.Alter) {
		return explain.For(kerr.ClusterAuthorizationFailed, "", "a change of ACLs needs Alter")
	}
	return err
}

// validate asks the brokers whether they would accept the rules, topics, groups and quotas. It returns an authorization error only
// if there is no other error, because the file itself may grant the missing right.
func (r *run) validate(ctx context.Context) error {
	const validateOnly = true
	var denial error
	var requests []request
	// add queues a check for the call of send below, which stops at the first error. An authorization error must not stop the
	// other checks, so the queued function returns nil for it, and keeps the first one in the variable denial.
	add := func(check request) {
		requests = append(requests, func(ctx context.Context) error {
			err := check(ctx)
			if !admin.IsDenial(err) {
				return err
			}
			if denial == nil {
				denial = err
			}
			return nil
		})
	}
	// addWithTimeout is like add, and limits the check to --timeout. r.create and r.addPartitions apply that limit themselves.
	addWithTimeout := func(check request) {
		add(func(ctx context.Context) error { return r.call(ctx, check) })
	}
	if len(r.plan.Rules) > 0 && !r.hasNewRules {
		addWithTimeout(r.validateRules)
	}
	for topics := range slices.Chunk(r.plan.NewTopics, topicsPerRequest) {
		add(func(ctx context.Context) error { return r.create(ctx, topics, validateOnly) })
	}
	changed := lists.Filter(r.plan.Topics, func(t declared.TopicChange) bool { return len(t.Settings) > 0 })
	for topics := range slices.Chunk(changed, settingsPerRequest) {
		addWithTimeout(func(ctx context.Context) error { return r.validateSettings(ctx, topics) })
	}
	for topics := range slices.Chunk(lists.Filter(r.plan.Topics, declared.TopicChange.Grows), topicsPerRequest) {
		add(func(ctx context.Context) error { return r.addPartitions(ctx, topics, validateOnly) })
	}
	for _, q := range r.plan.Queues {
		addWithTimeout(func(ctx context.Context) error { return r.validateQueue(ctx, q) })
	}
	for _, g := range r.plan.Streams {
		set, remove := g.Settings.Split()
		addWithTimeout(func(ctx context.Context) error { return admin.GroupResource(g.Name).Validate(ctx, r, set, remove) })
	}
	for _, q := range r.plan.Quotas {
		set, remove := q.Settings.Split()
		addWithTimeout(func(ctx context.Context) error { return q.Entity.Validate(ctx, r, set, remove) })
	}
	const progressLabel = "checking the changes, requests" // the number of finished requests follows it
	if err := send(ctx, progressLabel, requests); err != nil {
		return err
	}
	return denial
}

// validateSettings asks the brokers whether they would accept the settings of topics.
//
// The brokers refuse a relay topic's target that does not exist yet, although the plan will create it. They use the same error
// code as for any invalid value. Such a relay topic is therefore validated a second time, without the settings that name new
// targets.
func (r *run) validateSettings(ctx context.Context, topics []declared.TopicChange) error {
	const validateOnly = true
	errs, err := admin.AlterAll(ctx, r, configChanges(topics), validateOnly)
	if err != nil {
		return err
	}
	var again []declared.TopicChange
	for i, t := range topics {
		if errs[i] == nil || r.isByOldRule(t.Name, errs[i]) {
			continue
		}
		rest := r.plan.WithoutNewTargets(t)
		namesNewTargets := len(rest.Settings) != len(t.Settings)
		if !errors.Is(errs[i], kerr.InvalidConfig) || !namesNewTargets {
			return errs[i]
		}
		again = append(again, rest)
	}
	if len(again) == 0 {
		return nil
	}
	return r.validateSettings(ctx, again)
}

// validateQueue checks the settings of a queue, and that the user may read the topics that the plan adds to it.
func (r *run) validateQueue(ctx context.Context, q declared.QueueChange) error {
	set, remove := q.Settings.Split()
	err := queues.Validate(ctx, r.Client.Client, q.Name, set, remove)
	if err != nil || len(q.AddTopics) == 0 {
		return err
	}
	return admin.CheckRead(ctx, r, q.Name, q.AddTopics)
}
