package mirrors

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the fence for sources that can only refuse producers with ACLs.

// aclFence fences topics with an ACL that denies Write to all users. It does not stop super users. It implements fenceKind.
type aclFence struct{ source *kgo.Client }

// Removal returns the command that removes a fence by hand.
func (aclFence) Removal() string {
	return "kafka-acls.sh --remove --deny-principal 'User:*' --operation Write --topic NAME"
}

// denyWrite returns the filter that matches the fence of a topic. If topic is nil, it matches the fences of all topics.
func denyWrite(topic *string) admin.ACLFilter {
	fence := acl.DenyAllWrites("") // only a template: the filter takes all its fields except the topic's name
	return admin.ACLFilter{
		ResourceType:        kmsg.ACLResourceType(fence.Type),
		ResourceName:        topic,
		ResourcePatternType: kmsg.ACLResourcePatternType(fence.Kind),
		Principal:           new(fence.Principal.String()),
		Host:                &fence.Host,
		Operation:           kmsg.ACLOperation(fence.Operation),
		PermissionType:      kmsg.ACLPermissionType(fence.Permission),
	}
}

func (f aclFence) prepare(ctx context.Context, topics []string) (preparation, error) {
	all, err := admin.AllACLs(ctx, f.source)
	if errors.Is(err, kerr.SecurityDisabled) { // NewFence has already found that the other kind of fence is not available
		return preparation{}, errors.New("the source has no authorizer, and not all its brokers are Gracchus; " +
			"stop the producers, and leave out --fence")
	}
	if err != nil {
		return preparation{}, err
	}
	// With allow.everyone.if.no.acl.found, a topic without any ACL is open to everybody. The fence would be its first ACL, and
	// would lock out its consumers too. To find such topics, evaluate the ACLs as if that setting were on.
	snapshot := admin.ACLSnapshot(acl.Policy{AllowUnlisted: true}, all)
	hasNoACL := func(name string) bool {
		return snapshot.IsOpen(acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: name})
	}
	withoutACL := lists.Filter(topics, hasNoACL)
	if len(withoutACL) > 0 && admin.MayAllowEveryone(ctx, f.source) {
		err = fmt.Errorf("these topics have no ACL at the source: %s; if %s is true, a fence would lock out their consumers and the mirror, "+
			"so first give their clients and the mirror's user ACLs", text.List(withoutACL, 10), admin.AllowEveryone)
	}
	warning := "the fence is an ACL, so it does not stop the source's super users"
	return preparation{alreadyFenced: deniedBy(all), warnings: []string{warning}}, err
}

// fencedByTopic returns all topics that have a fence at the source.
func (f aclFence) fencedByTopic(ctx context.Context, _ []string) (map[string]bool, error) {
	return deniedTopics(ctx, f.source)
}

// CheckNotDenied looks at the cluster with the copies, not at the source. It returns an error if one of m's topics has the ACL
// of a fence there, because producers could then not write after the switch. It returns nil if the ACLs cannot be read.
func (s *Switch) CheckNotDenied(ctx context.Context, m *Mirror) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	denied, _ := deniedTopics(ctx, toController{s.Client}) // an error is normal: most clusters have no authorizer
	if names := slices.DeleteFunc(m.Names(), func(name string) bool { return !denied[name] }); len(names) > 0 {
		return fmt.Errorf("an ACL of this cluster denies all users Write on %s; "+
			"if it is an old or a copied fence, delete it with gracchus acl remove", text.List(names, 10))
	}
	return nil
}

func deniedTopics(ctx context.Context, from kmsg.Requestor) (map[string]bool, error) {
	found, err := admin.FindACLs(ctx, from, []admin.ACLFilter{denyWrite(nil)})
	return deniedBy(found), err
}

func deniedBy(acls []admin.ACL) map[string]bool {
	denied := map[string]bool{}
	for _, a := range acls {
		if a.Binding() == acl.DenyAllWrites(a.ResourceName) {
			denied[a.ResourceName] = true
		}
	}
	return denied
}

func (f aclFence) add(ctx context.Context, topics []string) error {
	return f.change(ctx, topics, admin.CreateACLs)
}

func (f aclFence) remove(ctx context.Context, topics []string) error {
	return f.change(ctx, topics, admin.DeleteACLs)
}

// change passes the fence ACLs of the topics to send, which creates or deletes them.
func (f aclFence) change(ctx context.Context, topics []string, send func(context.Context, kmsg.Requestor, []admin.ACL) error) error {
	for some := range slices.Chunk(topics, topicsPerRequest) {
		var acls []admin.ACL
		for _, name := range some {
			acls = append(acls, admin.NewACL(denyWrite(&name))) // the filter has a value in every field, so it describes one ACL
		}
		if err := send(ctx, f.source, acls); err != nil {
			return err
		}
	}
	return nil
}

// check asks each broker for the ACLs that it has loaded, and returns an error unless all have the fences.
func (f aclFence) check(ctx context.Context, topics []string) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	metadata, err := admin.Brokers(ctx, f.source)
	if err != nil {
		return err
	}
	brokers := admin.BrokerIDs(metadata)
	deniedAt, errs := admin.AskAll(brokers, func(id int32) (map[string]bool, error) { return deniedTopics(ctx, f.source.Broker(int(id))) })
	var obstacles Obstacles
	for _, name := range topics {
		lacksFence := func(denied map[string]bool) bool { return !denied[name] }
		if i := slices.IndexFunc(deniedAt, lacksFence); i >= 0 { // deniedAt[i] is the response of brokers[i]
			obstacles.add(name, notObeyed, brokers[i])
		}
	}
	if err := errors.Join(errs...); err != nil { // a broker that has not responded also counts as an obstacle, but its error says more
		return err
	}
	return obstacles.Err()
}
