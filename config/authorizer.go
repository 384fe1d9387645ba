package config

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Authorizer has the settings of authorization.
type Authorizer struct {
	Enabled       bool                 // authorizer.class.name is set; otherwise everybody may do everything
	SuperUsers    []protocol.Principal // super.users
	AllowUnlisted bool                 // allow.everyone.if.no.acl.found
	// ZooKeeper (authorizer.zookeeper.*) is where the ACLs are stored. If it is nil, they are in
	// the cluster's ZooKeeper.
	ZooKeeper     *ZooKeeper
	AuditFile     string // gracchus.audit.log.file; "" means the broker's log
	AuditMaxBytes int64  // gracchus.audit.log.max.bytes; 0 means no limit
	AuditAllowed  bool   // gracchus.audit.log.allowed: the audit log also gets the requests that were allowed
}

// aclAuthorizer is the only supported value of authorizer.class.name.
const aclAuthorizer = "kafka.security.authorizer.AclAuthorizer"

// authorizerProperties are the properties that Kafka's AclAuthorizer reads itself. Kafka's list of broker properties does
// not have them. They are therefore marked as unlisted, so that DescribeConfigs treats them like unknown ones.
var authorizerProperties = []property{
	{name: "super.users", kind: kindString, value: "", unlisted: true,
		doc: "These principals may do everything. Semicolons separate them: User:admin;User:operator."},
	{name: "allow.everyone.if.no.acl.found", kind: kindBool, value: "false", unlisted: true,
		doc: "If this is true, everybody may use a resource for which there is no ACL."},
}

// overriddenZooKeeperProperty maps a property authorizer.zookeeper.<…> to the property zookeeper.<…> that
// it overrides for the ZooKeeper of the ACLs. It returns "" for any other name.
func overriddenZooKeeperProperty(name string) string {
	base, ok := strings.CutPrefix(name, "authorizer.")
	switch {
	case !ok:
		return ""
	case base == "zookeeper.url": // the address is called authorizer.zookeeper.url, and not authorizer.zookeeper.connect
		return "zookeeper.connect"
	case strings.HasPrefix(base, "zookeeper.") && base != "zookeeper.connect" && brokerTable.byName[base] != nil:
		return base
	}
	return ""
}

// authorizerOf reads the settings of the authorizer. The parameter cluster has the settings of the cluster's ZooKeeper.
// A separate ZooKeeper for the ACLs inherits Login and SetACL from them.
func authorizerOf(v values, given map[string]string, java JVM, cluster *ZooKeeper) (Authorizer, error) {
	a := Authorizer{
		AllowUnlisted: v.bool("allow.everyone.if.no.acl.found"),
		AuditFile:     v.string("gracchus.audit.log.file"),
		AuditMaxBytes: v.int64("gracchus.audit.log.max.bytes"),
		AuditAllowed:  v.bool("gracchus.audit.log.allowed"),
	}
	const class = "authorizer.class.name"
	switch name := v.string(class); name {
	case "":
		return a, nil
	case aclAuthorizer:
		a.Enabled = true
	default:
		return a, notSupported(class, name, "only "+aclAuthorizer+" is supported")
	}
	for _, text := range strings.Split(v.string("super.users"), ";") {
		text = trim(text)
		if text == "" {
			continue
		}
		p, err := protocol.ParsePrincipal(text)
		if err != nil {
			return a, wrongValue("super.users", text, "principals such as User:alice, separated by semicolons")
		}
		a.SuperUsers = append(a.SuperUsers, p)
	}
	var err error
	a.ZooKeeper, err = aclZooKeeperOf(v, given, java, cluster)
	return a, err
}

// aclZooKeeperOf returns the settings of a separate ZooKeeper for the ACLs, or nil if they are in the cluster's. It copies both maps,
// and replaces zookeeper.* by authorizer.zookeeper.* in the copies, so that zooKeeperOf can read them.
func aclZooKeeperOf(v values, given map[string]string, java JVM, cluster *ZooKeeper) (*ZooKeeper, error) {
	aclValues := maps.Clone(v)
	aclGiven := maps.Clone(given)
	replaced := false
	for name, value := range given {
		if base := overriddenZooKeeperProperty(name); base != "" {
			p := brokerTable.byName[base]
			canonical, parseErr := p.parse(value)
			if parseErr != nil {
				if p.kind == kindPassword {
					value = hidden // the error must not show a password
				}
				return nil, wrongValue(name, value, p.accepts())
			}
			aclValues[base] = canonical
			aclGiven[base] = value
			replaced = true
		}
	}
	if !replaced {
		return nil, nil
	}
	z, err := zooKeeperOf(aclValues, aclGiven, java)
	if err != nil {
		// The error must name the property that the user has written.
		return nil, errors.New(strings.ReplaceAll(err.Error(), "zookeeper.connect", "authorizer.zookeeper.url"))
	}
	// The address "embedded" means the ZooKeeper inside the broker. The broker runs one only if zookeeper.connect is "embedded" too.
	if z.Embedded {
		if v.string("zookeeper.connect") != embedded {
			return nil, wrongValue("authorizer.zookeeper.url", embedded, "host:port; the broker runs no ZooKeeper itself")
		}
		return nil, nil // the ACLs are in the cluster's ZooKeeper after all
	}
	// zooKeeperOf does not set these two fields. Both ZooKeepers share them.
	z.Login = cluster.Login
	z.SetACL = cluster.SetACL
	return &z, nil
}

func (a *Authorizer) warnings(given map[string]string) (list []string) {
	if !a.Enabled {
		for _, p := range authorizerProperties {
			if value, ok := given[p.name]; ok && !p.isDefault(value) {
				list = append(list, p.name+" has no effect without authorizer.class.name="+aclAuthorizer)
			}
		}
		return list
	}
	for _, p := range a.SuperUsers {
		if p.Type != protocol.UserType {
			list = append(list, fmt.Sprintf("super.users: %s is nobody, because all principals are of the type %s: write %s:%s",
				p, protocol.UserType, protocol.UserType, p.Name))
		}
	}
	return list
}
