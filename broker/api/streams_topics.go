package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/group/topology"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/security/acl"
)

const (
	// creationTimeout limits the time that one heartbeat spends on creating topics. A later heartbeat creates the remaining topics.
	creationTimeout = 10 * time.Second
	// A failed creation is tried again after intervalsToRetry heartbeat intervals, as in Kafka. Its cause is kept for
	// intervalsToForget intervals. That is longer, so that the group's status still shows the cause when the next attempt begins.
	intervalsToRetry  = 2
	intervalsToForget = 4
)

// internalTopicCreator creates the internal topics of streams groups. The topics are created during a member's heartbeat,
// with the rights and the quota of that member. For each group, only one heartbeat at a time creates topics. It is safe
// for concurrent use.
type internalTopicCreator struct {
	topics Topics
	audit  auditor
	log    *slog.Logger
	lines  loglimit.Limit

	mu       sync.Mutex
	attempts map[string]*creationAttempt // the last attempt of each group
}

// creationAttempt is an attempt that is running, or has failed. A successful one is not kept.
type creationAttempt struct {
	topics  []topology.Topic
	running bool
	failure string    // what the members are told
	retryAt time.Time // zero if another member may try at once
}

// create creates the missing topics of a group, unless another member is creating them or has just failed to. interval is
// the group's heartbeat interval.
func (c *internalTopicCreator) create(
	ctx context.Context, r *server.Request, group string, missing []topology.Topic, interval time.Duration,
) {
	if !c.begin(group, missing) {
		return
	}
	result := creationAttempt{topics: missing}
	if denied := deniedTopics(r, missing); len(denied) > 0 {
		// retryAt stays zero, because another member may have the right.
		result.failure = fmt.Sprintf("Unauthorized to CREATE on topics %s.", topology.Summarize(denied))
	} else if failures := c.createAll(ctx, r, missing); len(failures) > 0 {
		result.failure = describeFailures(failures)
		result.retryAt = time.Now().Add(intervalsToRetry * interval)
	}
	c.end(group, &result, intervalsToForget*interval)
}

// begin reports whether the caller is allowed to try to create the topics. If so, the caller must call the method end. After a failure,
// an attempt with the same topics and settings has to wait until retryAt. Any other attempt is allowed at once.
func (c *internalTopicCreator) begin(group string, missing []topology.Topic) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := &creationAttempt{running: true}
	last := c.attempts[group]
	if last != nil && last.running {
		return false
	}
	if last != nil && reflect.DeepEqual(last.topics, missing) {
		if time.Now().Before(last.retryAt) {
			return false
		}
		next.failure = last.failure // stays visible during the new attempt, and is not logged again if it repeats
	}
	c.attempts[group] = next
	return true
}

// end finishes an attempt. It logs a failure that differs from the previous one. keep is how long it remembers the failure.
func (c *internalTopicCreator) end(group string, result *creationAttempt, keep time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if result.failure == "" {
		delete(c.attempts, group)
		return
	}
	if result.failure != c.attempts[group].failure && c.lines.Allow() {
		c.log.Warn("cannot create the internal topics of a streams group", "group", loglimit.Shorten(group), "reason", result.failure)
	}
	c.attempts[group] = result
	time.AfterFunc(keep, func() { c.forget(group, result) })
}

// forget removes a failed attempt, unless a later one has replaced it.
func (c *internalTopicCreator) forget(group string, attempt *creationAttempt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.attempts[group] == attempt {
		delete(c.attempts, group)
	}
}

// detail returns the detail of a group's status. For missing internal topics it adds why they were not created.
func (c *internalTopicCreator) detail(group string, s topology.Status) string {
	if s.Code != topology.MissingInternalTopics {
		return s.Detail
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.attempts[group]; last != nil && last.failure != "" {
		return s.Detail + "; " + last.failure
	}
	return s.Detail
}

func deniedTopics(r *server.Request, missing []topology.Topic) (denied []string) {
	if r.AllowsCluster(acl.Create) { // the right Create on the cluster covers all topics
		return nil
	}
	verdict := authorizeAll(r, acl.Create, acl.Topic, missing, func(t *topology.Topic) string { return t.Name })
	for i := range missing {
		if !verdict.Allows(i) {
			denied = append(denied, missing[i].Name)
		}
	}
	return denied
}

// createAll creates the topics, and returns the results of those that have failed. It does not wait for their leaders.
func (c *internalTopicCreator) createAll(ctx context.Context, r *server.Request, missing []topology.Topic) []topics.CreateResult {
	const brokerDefault = -1
	// Create checks these further rights only for a relay topic.
	rights := relayRights(r)
	setConfig := func(c topology.Config) topics.ConfigOp { return topics.ConfigOp{Name: c.Name, Value: &c.Value} }
	requests := lists.Map(missing, func(t topology.Topic) topics.CreateRequest {
		return topics.CreateRequest{
			Name: t.Name, Partitions: t.Partitions, ReplicationFactor: cmp.Or(t.ReplicationFactor, brokerDefault), Rights: rights,
			Configs: lists.Map(t.Configs, setConfig),
		}
	})
	ctx, cancel := context.WithTimeout(ctx, creationTimeout)
	defer cancel()
	var results []topics.CreateResult
	const (
		refuseOverQuota = true
		leaderWait      = 0
		validateOnly    = false
	)
	changes := r.Quota().Changes(refuseOverQuota)
	r.Yield(func() { results = c.topics.Create(changes.Context(ctx), requests, leaderWait, validateOnly) })
	c.audit.createdForStreams(r, requests, results)
	return lists.Filter(results, func(result topics.CreateResult) bool { return hasFailed(result.Err) })
}

// hasFailed reports whether the error of a creation means that the topic does not exist. RequestTimedOut does not mean that: the
// topic is in ZooKeeper, and only its leaders are missing.
func hasFailed(err error) bool {
	return err != nil && !errors.Is(err, kerr.RequestTimedOut) && !errors.Is(err, kerr.TopicAlreadyExists)
}

// describeFailures names the first failures, in the words of Kafka.
func describeFailures(failures []topics.CreateResult) string {
	const limit = 3
	texts := lists.Map(failures[:min(len(failures), limit)], func(f topics.CreateResult) string {
		reason := f.Err.Error()
		if details := message(f.Err); details != nil {
			reason = *details
		}
		return fmt.Sprintf("%s (%.500s)", f.Name, reason)
	})
	more := ""
	if len(failures) > limit {
		more = fmt.Sprintf(" and %d more", len(failures)-limit)
	}
	return "Creation failed: " + strings.Join(texts, ", ") + more + "."
}
