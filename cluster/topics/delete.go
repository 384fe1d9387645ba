package topics

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Delete requests the deletion of topics and waits until they are gone from this broker's
// view. Errors are in the order of names: kerr.UnknownTopicOrPartition, or
// kerr.RequestTimedOut if the deletion takes longer than timeout. With timeout <= 0 all
// existing topics have that error.
func (m *Manager) Delete(ctx context.Context, names []string, timeout time.Duration) []error {
	deadline := time.Now().Add(timeout)
	errs := make([]error, len(names))
	forEach(len(names), func(i int) { errs[i] = m.deleteTopic(ctx, names[i]) })
	wanted := map[string]int32{}
	for i, name := range names {
		if errs[i] == nil {
			wanted[name] = 0
		}
	}
	missing := m.await(ctx, deadline, wanted, isGone)
	for i, name := range names {
		if errs[i] == nil && (timeout <= 0 || missing[name]) {
			errs[i] = kerr.RequestTimedOut
		}
	}
	return errs
}

// deleteTopic requests one deletion. A topic that is not in this broker's view does not
// exist for clients, although its znodes may still be there. Another request could then
// delete a new topic of the same name.
func (m *Manager) deleteTopic(ctx context.Context, name string) error {
	topic, known := m.view.Snapshot().Topic(name)
	if !known {
		return kerr.UnknownTopicOrPartition
	}
	if err := quota.Take(ctx, len(topic.Partitions)); err != nil {
		return err
	}
	err := m.zk.Topics.RequestDeletion(ctx, name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return kerr.UnknownTopicOrPartition
	}
	if err == nil {
		m.cfg.Logger.Debug("requested the deletion of a topic", "topic", name)
	}
	return err
}
