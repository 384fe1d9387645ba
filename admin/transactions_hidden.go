package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// doubtAboutListing explains why ListTransactions, which has ended with listErr, may have missed a producer's transactional id. It
// returns "" if the list is certainly complete.
func doubtAboutListing(ctx context.Context, client *kgo.Client, listErr error) string {
	err := listErr
	if err == nil {
		err = checkNoneHidden(ctx, client)
	}
	const notFound = "its transactional id was not found, but "
	switch {
	case err == nil:
		return ""
	case errors.Is(err, errHiddenIDs):
		return notFound + err.Error()
	default:
		return notFound + "not all coordinators have responded"
	}
}

var errHiddenIDs = errors.New("ACLs may hide it from this user")

// checkNoneHidden returns nil if ListTransactions shows this user all transactional ids. That request silently leaves out the
// ids without a coordinator, and those that the user may not describe.
func checkNoneHidden(ctx context.Context, client *kgo.Client) error {
	if err := checkNoneDenied(ctx, client); err != nil {
		return err
	}
	metadata, err := Metadata(ctx, client, protocol.TransactionStateTopic)
	if err != nil {
		return err
	}
	for _, t := range metadata.Topics {
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			return errHiddenIDs
		case errors.Is(err, kerr.UnknownTopicOrPartition): // without the topic, there are no transactional ids
		case err != nil:
			return err
		}
		for _, p := range t.Partitions { // the leaders of these partitions are the coordinators
			if !slices.ContainsFunc(metadata.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == p.Leader }) {
				return kerr.CoordinatorNotAvailable
			}
		}
	}
	return nil
}

// checkNoneDenied returns nil if the user may describe every transactional id. Ids that match the same ACLs get the same
// decision, so it is enough to try one id for each pattern in the ACLs, and one id that matches no pattern.
func checkNoneDenied(ctx context.Context, client *kgo.Client) error {
	acls := kmsg.NewPtrDescribeACLsRequest()
	acls.ResourceType = kmsg.ACLResourceTypeTransactionalId
	acls.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	acls.Operation = kmsg.ACLOperationAny
	acls.PermissionType = kmsg.ACLPermissionTypeAny
	patterns, err := acls.RequestWith(ctx, client)
	switch {
	case err != nil:
		return err
	case patterns.ErrorCode == kerr.SecurityDisabled.Code:
		return nil
	case patterns.ErrorCode != 0: // without the ACLs, nothing can be ruled out
		return errHiddenIDs
	}
	const unused = "~gracchus-check-of-rights" // an id that no ACL is expected to name
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{unused}
	for _, r := range patterns.Resources {
		if r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
			r.ResourceName += unused // the bare prefix could also match a literal pattern
		}
		req.TransactionalIDs = append(req.TransactionalIDs, r.ResourceName)
	}
	for _, broker := range client.DiscoveredBrokers() { // any broker will do: each checks the permissions of all ids
		var resp *kmsg.DescribeTransactionsResponse
		resp, err = req.RequestWith(ctx, broker)
		if err != nil {
			continue
		}
		for _, t := range resp.TransactionStates {
			if t.ErrorCode == kerr.TransactionalIDAuthorizationFailed.Code {
				return errHiddenIDs
			}
		}
		return nil
	}
	if err != nil {
		return err
	}
	return kerr.BrokerNotAvailable
}
