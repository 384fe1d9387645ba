package doctor

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// examineGroups looks for features of groups and transactions that the cluster uses and Kafka 3.9 lacks, such as share groups.
// They matter only for a migration from Gracchus back to Kafka.
func (m *migration) examineGroups(ctx context.Context, live []zkmeta.BrokerRegistration) {
	if !m.cfg.ToKafka {
		return
	}
	groups := diagnose.GroupsBeforeKafka{DeadLetterTopics: m.deadLetterTopics, NewerTopics: m.newerTopics}
	for path := range m.znodes {
		if group, ok := zkmeta.GroupOfPath(path); ok {
			groups.Configured = append(groups.Configured, group)
		}
	}
	if err := m.listGroups(ctx, live, &groups); err != nil {
		groups.Unknown = true
		m.skip("consumer groups and share groups", err)
	}
	lists := []*[]string{
		&groups.Configured, &groups.Consumer, &groups.Streams, &groups.Share, &groups.IdleShare, &groups.TransactionalIDs,
	}
	for _, names := range lists {
		slices.Sort(*names)
		*names = slices.Compact(*names)
	}
	const ifNoProblems = "No group uses the consumer protocol or the streams protocol, and there are no share groups."
	m.add(groups.Problems(), ifNoProblems)
}

// listGroups asks all brokers for their groups and adds them to groups. After an error, the result may be partial.
func (m *migration) listGroups(ctx context.Context, live []zkmeta.BrokerRegistration, groups *diagnose.GroupsBeforeKafka) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	cl, err := m.connect(ctx, live)
	if err != nil {
		return err
	}
	defer cl.Close()
	// The error is nil or a *kadm.ShardErrors. It is checked below, because the groups of the responding brokers still count.
	listed, err := admin.ListGroups(ctx, cl.Client)
	for _, g := range listed {
		// Consumer groups and streams groups matter only while they have members. Share groups matter in both cases.
		idle := g.State == "Empty" || g.State == "Dead"
		switch {
		case g.Type == admin.ConsumerGroup && !idle:
			groups.Consumer = append(groups.Consumer, g.Name)
		case g.Type == admin.StreamsGroup && !idle:
			groups.Streams = append(groups.Streams, g.Name)
		case g.IsQueue() && !idle:
			groups.Share = append(groups.Share, g.Name)
		case g.IsQueue():
			groups.IdleShare = append(groups.IdleShare, g.Name)
		}
	}
	if failed, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		return failed.Errs[len(failed.Errs)-1].Err // one broker's error is clearer than kadm's summary of all
	}
	groups.TransactionalIDs, err = version2Candidates(ctx, cl)
	if err != nil {
		return err
	}
	// Check the right Describe on the cluster. Without it, the brokers omit groups and report no error.
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	cluster, err := req.RequestWith(ctx, cl)
	if err == nil && cluster.ClusterAuthorizedOperations&int32(acl.SetOf(acl.Describe)) == 0 {
		err = errors.New("this user lacks the right Describe on the cluster, and may not see all groups")
	}
	return err
}

// version2Candidates returns the transactional ids whose producers may use version 2 of transactions (KIP-890), which Kafka 3.9
// lacks. No request tells which version a producer uses. So it returns all ids if the cluster has enabled version 2, and otherwise none.
func version2Candidates(ctx context.Context, cl *client.Client) (ids []string, err error) {
	versions, err := admin.Versions(ctx, cl)
	if err != nil {
		return nil, err
	}
	if !admin.HasFeature(versions, feature.Transaction, 2) {
		return nil, nil
	}
	resp, err := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.TransactionStates {
		ids = append(ids, t.TransactionalID)
	}
	return ids, kerr.ErrorForCode(resp.ErrorCode)
}
