package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// sensitivePaths are the prefixes of the paths of nodes that hold secrets.
var sensitivePaths = []string{"/config/users", "/config/brokers", "/delegation_token/tokens"}

// OwnerACL returns the ACL of a new node if zookeeper.set.acl is true, as in Kafka: only the creator
// may change the node, and everybody may read it unless it can have secrets. Old consumers write
// below /consumers, so that node stays open.
//
// The broker sets it as session.Config.ACL, so it applies to all nodes that the broker creates.
func OwnerACL(path string) []session.ACL {
	if path == "/consumers" {
		return session.OpenACL()
	}
	acl := []session.ACL{{Perms: zkproto.PermAll, Scheme: "auth"}} // ZooKeeper puts the creator here
	for _, sensitive := range sensitivePaths {
		if strings.HasPrefix(path, sensitive) {
			return acl
		}
	}
	return append(acl, zkproto.WorldACL(zkproto.PermRead)...)
}

// CheckAccess returns an error if this client may not register a broker, because the nodes of the
// cluster belong to others. It changes nothing.
func (c *Cluster) CheckAccess(ctx context.Context) error {
	// Try to create a node in a multi that cannot succeed: its second operation checks for an impossible version. So the node
	// is never created, but the result of the first operation shows whether it was allowed.
	r, err := c.doOne(ctx, session.Multi(
		session.Create(BrokerIDsPath+"/access", nil, session.Ephemeral),
		session.Check(BrokerIDsPath, math.MaxInt32),
	))
	if err == nil {
		return nil // not expected, but the creation was allowed then
	}
	if len(r.Multi) == 0 {
		return err
	}
	var failed *session.OpError
	createDenied := errors.As(r.Multi[0].Err, &failed) && errors.Is(failed, session.ErrNoAuth)
	if !createDenied {
		return nil // the multi has failed as intended, or for a reason other than access
	}
	return fmt.Errorf("this broker may not write the nodes of the cluster in ZooKeeper. %s", c.owners(ctx, BrokerIDsPath))
}

// owners returns a sentence that says to whom a node belongs, for an error message. The owners are those who may create children.
func (c *Cluster) owners(ctx context.Context, path string) string {
	r, err := c.doOne(ctx, session.GetACL(path))
	if err != nil {
		return path + " belongs to another user, and this broker may not see to whom"
	}
	var names []string
	hint := ""
	for _, a := range r.ACL {
		if a.Perms&zkproto.PermCreate != 0 {
			names = append(names, a.Scheme+":"+a.ID)
		}
		// A Kerberos principal that includes its host, such as kafka/host1, makes each broker a different user.
		if a.Scheme == "sasl" && strings.Contains(a.ID, "/") {
			hint = ". With Kerberos, ZooKeeper's servers need -Dzookeeper.kerberos.removeHostFromPrincipal=true for that"
		}
	}
	return fmt.Sprintf("%s belongs to %s, and all brokers of a cluster must be the same user for ZooKeeper%s",
		path, strings.Join(names, ", "), hint)
}
