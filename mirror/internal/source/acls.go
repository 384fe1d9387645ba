package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// ACLs are the ACLs of topics, groups and transactional ids in the source.
type ACLs struct {
	Usable map[acl.Binding]bool // the set of those that can be copied
	// Unusable has the ACLs that this cluster cannot store or enforce. It maps the description of each to whether it restricts access,
	// as any ACL but an Allow does. Without such an ACL, this cluster could allow more than the source does.
	Unusable map[string]bool
}

// Fences reports whether a topic has the ACL that denies all writes. "promote --fence" sets it, to stop the source's producers.
func (a ACLs) Fences(topic string) bool {
	return a.Usable[acl.DenyAllWrites(topic)]
}

// CopiesACLs reports whether a mirror copies the ACLs of a type of resource.
func CopiesACLs(t acl.ResourceType) bool {
	return t == acl.Topic || t == acl.Group || t == acl.TransactionalID
}

// ACLs returns the ACLs that one broker of the source has. That broker may lag behind the others; see ConfirmACLs.
func (c *Client) ACLs(ctx context.Context) (ACLs, error) { return describeACLs(ctx, c.send) }

// ConfirmACLs returns an error unless all brokers of the source have these ACLs. Copying from a broker that lags could bring
// back a revoked permission.
func (c *Client) ConfirmACLs(ctx context.Context, m *Metadata, want ACLs) error {
	for id := range m.Brokers {
		sendRequest := func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
			return c.sendTo(ctx, c.client.Broker(int(id)), req)
		}
		got, err := describeACLs(ctx, sendRequest)
		if err == nil {
			// The broker's address may lead to another cluster by now. c.metadata checks the cluster id, and needs no topics for that.
			_, err = c.metadata(ctx, sendRequest, []string{})
		}
		if err != nil {
			return fmt.Errorf("broker %d of the source: %w", id, err)
		}
		if !maps.Equal(got.Usable, want.Usable) || !maps.Equal(got.Unusable, want.Unusable) {
			return errors.New("the brokers of the source do not have the same ACLs yet")
		}
	}
	return nil
}

// describeACLs requests all ACLs, and sorts them into usable and unusable ones.
func describeACLs(ctx context.Context, sendRequest sendFunc) (ACLs, error) {
	response, err := sendRequest(ctx, &kmsg.DescribeACLsRequest{
		ResourceType:        kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	})
	if err != nil {
		return ACLs{}, err
	}
	resp := response.(*kmsg.DescribeACLsResponse)
	all := ACLs{Usable: map[acl.Binding]bool{}, Unusable: map[string]bool{}}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			b, err := acls.Parse(&kmsg.CreateACLsRequestCreation{
				ResourceType:        r.ResourceType,
				ResourceName:        r.ResourceName,
				ResourcePatternType: r.ResourcePatternType,
				Principal:           a.Principal,
				Host:                a.Host,
				Operation:           a.Operation,
				PermissionType:      a.PermissionType,
			})
			switch kind := acl.ResourceType(r.ResourceType); {
			case !CopiesACLs(kind): // it is not copied, so it belongs in neither map
			case err == nil && isUsable(b):
				all.Usable[b] = true
			default:
				text := fmt.Sprintf("%v for %q on %v %q", acl.Permission(a.PermissionType), a.Principal, kind, r.ResourceName)
				restricts := a.PermissionType != kmsg.ACLPermissionTypeAllow
				all.Unusable[text] = restricts
			}
		}
	}
	return all, ErrorForCode(resp.ErrorCode)
}

// isUsable reports whether ZooKeeper can store an ACL, and whether it means the same here. An ACL would match nobody in this
// cluster if its principal is no user but, say, a role.
func isUsable(b acl.Binding) bool {
	storable := zkmeta.CheckACLPattern(b.Pattern) == nil && utf8.ValidString(b.Principal.Name) && utf8.ValidString(b.Host)
	isUser := b.Principal.Type == acl.Everyone.Type
	return storable && isUser
}
