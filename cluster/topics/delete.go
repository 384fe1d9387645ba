package topics

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// Delete requests the deletion of topics, and waits until they are gone from the view. It returns one error or nil for each
// name, in the same order. The errors include:
//
//   - kerr.UnknownTopicOrPartition.
//   - kerr.PolicyViolation for a protected topic.
//   - ErrListsSegments for the internal topic that lists the segments in tiered storage, while tiered topics exist.
//   - kerr.RequestTimedOut if the deletion takes longer than timeout. With timeout <= 0, Delete does not wait, and every
//     deletion that it has requested gets this error.
func (m *Manager) Delete(ctx context.Context, names []string, timeout time.Duration) []error {
	began := time.Now()
	errs := make([]error, len(names))
	rules := m.newRuleCheck(ctx)
	async.ForEach(len(names), maxParallel, func(i int) { errs[i] = m.deleteTopic(ctx, names[i], rules) })
	m.await(ctx, began, timeout, errs, func(s *cluster.Snapshot, i int) bool {
		_, exists := s.Topic(names[i])
		return !exists
	})
	return errs
}

// deleteTopic requests one deletion. A topic that is not in this broker's view counts as unknown, although its znodes may
// still be there. A deletion request for such a topic could hit a new topic of the same name.
func (m *Manager) deleteTopic(ctx context.Context, name string, rules *ruleCheck) error {
	topic, known := m.view.Snapshot().Topic(name)
	if !known {
		return kerr.UnknownTopicOrPartition
	}
	if err := rules.checkDeletion(name); err != nil {
		m.logRefusal("refused to delete a topic", name, err)
		return err
	}
	if err := m.checkMetadataDeletion(ctx, name); err != nil {
		return err
	}
	// Deleted partitions count toward the client's quota of partition changes, which ctx carries.
	if err := quota.Take(ctx, len(topic.Partitions)); err != nil {
		return err
	}
	err := m.zk.Topics.RequestDeletion(ctx, name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return kerr.UnknownTopicOrPartition // unwrapped, as for a topic that is not in the view
	}
	if err == nil {
		m.cfg.Logger.Debug("requested the deletion of a topic", "topic", name)
	}
	return err
}
