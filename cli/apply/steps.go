package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// These limit the size of a request, so that it ends within --timeout even if a broker is far from ZooKeeper.
const (
	aclsPerRequest   = 1000
	topicsPerRequest = 100 // the controller writes new topics and partitions in parallel
	// A broker changes settings one topic after the other.
	settingsPerRequest = 25
)

// run carries out one plan. The embedded target makes it a kmsg.Requestor. The target's Client wraps a *kgo.Client, so functions that
// need a *kgo.Client get r.Client.Client.
type run struct {
	target
	plan  *declared.Plan
	notes io.Writer // standard error; it erases the progress line before each write

	hasNewRules bool     // the run has changed the rules for topics
	toldOfQuota bool     // the user has been told that the run waits for a quota
	raced       []string // the topics that already existed when the run tried to create them
}

// request sends one part of a step. It is limited by --timeout, apart from the time that it waits for a quota.
type request func(context.Context) error

// execute carries out the steps, and stops at the first error. It returns checks for the changes that the brokers may not show yet.
func (r *run) execute(ctx context.Context, steps []declared.Step) ([]admin.BrokerCheck, error) {
	expected := r.plan.Expected() // collects what each broker must show once it has learnt of the steps so far
	for i, s := range steps {
		err := r.prepare(ctx, s, expected)
		if err != nil && i == 0 {
			return nil, fmt.Errorf("nothing has changed: %w", err)
		}
		if err == nil {
			err = send(ctx, fmt.Sprintf("step %d of %d (%s), requests", i+1, len(steps), s), r.requests(s))
		}
		if err != nil {
			return nil, fmt.Errorf("%w. Some changes may be made; repeat the command to see the rest", err)
		}
		expected.Add(s)
	}
	return expected.Checks(), nil
}

// prepare waits until the brokers show the earlier changes that a step depends on. If earlier steps have given the user new rights,
// prepare also has the brokers validate the plan again: before the first step, the user may have lacked the rights for the validation.
// It does the same after a change of the rules for topics.
func (r *run) prepare(ctx context.Context, s declared.Step, expected *declared.Expected) error {
	if s.Waits {
		if err := r.pauseForUnreachable(ctx); err != nil {
			return err
		}
		err := r.await(ctx, expected.Checks(), r.timeout)
		if admin.IsDenial(err) {
			return fmt.Errorf("this user cannot see whether it is safe to %s: %w", s, err)
		}
		if err != nil {
			return fmt.Errorf("%w, so it is not safe to %s; see gracchus doctor, or raise --timeout", err, s)
		}
	}
	if s.FollowsOwnGrants || s.FollowsRules {
		return r.validate(ctx)
	}
	return nil
}

// send runs the requests in order. The parameter what is the label of its progress reports.
func send(ctx context.Context, what string, requests []request) error {
	for i, request := range requests {
		if err := request(ctx); err != nil {
			return err
		}
		progress.Report(ctx, progress.Step{What: what, Done: i + 1, Total: len(requests)})
	}
	return nil
}

// requests splits a step into requests.
func (r *run) requests(s declared.Step) (all []request) {
	const validateOnly = false
	// The actions that are appended without addWithTimeout apply --timeout themselves.
	addWithTimeout := func(action request) {
		all = append(all, func(ctx context.Context) error { return r.call(ctx, action) })
	}
	for _, acls := range declared.ACLRequests(s.AddACLs, aclsPerRequest) {
		addWithTimeout(func(ctx context.Context) error { return admin.CreateACLs(ctx, r, acls) })
	}
	for _, acls := range declared.ACLRequests(s.RemoveACLs, aclsPerRequest) {
		addWithTimeout(func(ctx context.Context) error { return admin.DeleteACLs(ctx, r, acls) })
	}
	if len(s.Rules) > 0 {
		addWithTimeout(r.changeRules)
	}
	for topics := range slices.Chunk(s.NewTopics, topicsPerRequest) {
		all = append(all, func(ctx context.Context) error { return r.create(ctx, topics, validateOnly) })
	}
	for topics := range slices.Chunk(s.Partitions, topicsPerRequest) {
		all = append(all, func(ctx context.Context) error { return r.addPartitions(ctx, topics, validateOnly) })
	}
	for topics := range slices.Chunk(s.Settings, settingsPerRequest) {
		// Just before the change, check again that it deletes no records unexpectedly.
		all = append(all, func(ctx context.Context) error { return r.guardTopics(ctx, topics) })
		addWithTimeout(func(ctx context.Context) error { return alterTopics(ctx, r, topics) })
	}
	for _, q := range s.Queues {
		if !q.New { // a new queue has no records to lose
			all = append(all, func(ctx context.Context) error { return r.guardQueue(ctx, q) })
		}
		addWithTimeout(func(ctx context.Context) error { return r.alterGroup(ctx, q.Name, q.Settings) })
	}
	for _, g := range s.Streams {
		addWithTimeout(func(ctx context.Context) error { return r.alterGroup(ctx, g.Name, g.Settings) })
	}
	for _, q := range s.Starts { // the queues that get start offsets in new topics
		addWithTimeout(func(ctx context.Context) error { return r.startQueue(ctx, q) })
	}
	for _, q := range s.Quotas {
		set, remove := q.Settings.Split()
		addWithTimeout(func(ctx context.Context) error { return q.Entity.Alter(ctx, r, set, remove) })
	}
	return all
}

func configChanges(topics []declared.TopicChange) (changes []admin.ConfigChange) {
	for _, t := range topics {
		changes = append(changes, t.Settings.Change(admin.TopicResource(t.Name)))
	}
	return changes
}

// guardTopics fails if a change would now delete records, although it was harmless when the plan was made.
func (r *run) guardTopics(ctx context.Context, topics []declared.TopicChange) error {
	var reviews map[string]admin.Review
	err := r.call(ctx, func(ctx context.Context) (err error) {
		reviews, err = admin.TopicLosses(ctx, r.Client.Client, configChanges(topics))
		return err
	})
	if err != nil {
		return err
	}
	for _, t := range topics {
		if err := t.Settings.CheckAgain(admin.TopicResource(t.Name), reviews[t.Name]); err != nil {
			return err
		}
	}
	return nil
}

func alterTopics(ctx context.Context, cl kmsg.Requestor, topics []declared.TopicChange) error {
	const validateOnly = false
	errs, err := admin.AlterAll(ctx, cl, configChanges(topics), validateOnly)
	if err != nil {
		return err
	}
	return errors.Join(errs...)
}

// guardQueue does for the settings of a queue what guardTopics does for those of topics.
func (r *run) guardQueue(ctx context.Context, q declared.QueueChange) error {
	change := q.Settings.Change(admin.GroupResource(q.Name))
	var state admin.ConfigState
	err := r.call(ctx, func(ctx context.Context) (err error) {
		state, err = change.State(ctx, r.Client.Client)
		return err
	})
	if err != nil {
		return err
	}
	return q.Settings.CheckAgain(change.Resource, change.Review(state))
}

func (r *run) alterGroup(ctx context.Context, name string, changes declared.Settings) error {
	settings, err := admin.OpenGroupSettings(ctx, r.Client.Client, name)
	if err != nil {
		return err
	}
	set, remove := changes.Split()
	return settings.Alter(ctx, set, remove)
}

// startQueue sets the offsets at which a queue begins to read the topics that are new to it.
func (r *run) startQueue(ctx context.Context, q declared.QueueChange) error {
	// Refresh the client's cached metadata. It is older than this run, and so may lack the topics that the run has created.
	if _, err := admin.Metadata(ctx, r, q.AddTopics...); err != nil {
		return err
	}
	start := offsetreset.Target{Earliest: q.Start.Earliest}
	if q.Start.ByDuration {
		start.At = new(time.Now().Add(-q.Start.Duration))
	}
	return queues.AddTopics(ctx, r.Client.Client, q.Name, q.AddTopics, start)
}
