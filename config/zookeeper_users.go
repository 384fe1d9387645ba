package config

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

// This file decides who may log in to the embedded ZooKeeper.

// setEmbeddedUsers sets the users who can authenticate to the embedded ZooKeeper. Like Apache ZooKeeper, it reads them from the
// section Server.
func setEmbeddedUsers(z *ZooKeeper, java JVM) error {
	const required = "zookeeper.sessionRequireClientSASLAuth"
	section, logins := sectionOf(java, "zookeeper.sasl.serverconfig", "Server")
	z.LoginRequired = strings.EqualFold(java.Properties[required], "true")
	if len(logins) == 0 {
		if z.LoginRequired {
			return fmt.Errorf("-D%s=true needs users: put them into a section Server of the login file", required)
		}
		return nil
	}
	isUnsupported := func(e jaas.Entry) bool { return e.Class != digestModule && e.Class != jaas.Plain }
	if i := slices.IndexFunc(logins, isUnsupported); i >= 0 {
		return fmt.Errorf("embedded ZooKeeper: section %s of %s: the login module %s is not supported; %s and %s are",
			section, java.Properties[jvm.LoginFile], logins[i].Class, digestModule, jaas.Plain)
	}
	z.Users = map[string]Secret{}
	for _, e := range logins { // each user is an option user_NAME="PASSWORD"
		for option, value := range e.Options {
			if name, ok := strings.CutPrefix(option, "user_"); ok {
				z.Users[name] = Secret(value)
			}
		}
	}
	return nil
}

// usersAreOpen reports whether the broker has users or ACLs, and anybody on another host could
// change them in the embedded ZooKeeper.
func (b *Broker) usersAreOpen() bool {
	z := &b.ZooKeeper
	hasPort := z.Embedded && z.EmbeddedListen != ""
	// Either ZooKeeper serves nobody without a login, or the znodes have ACLs that let only a logged-in broker change them.
	isProtected := z.LoginRequired || (z.Users != nil && z.SetACL)
	hasUsersOrACLs := b.Authorizer.Enabled || len(b.SASL) > 0
	if !hasPort || isProtected || !hasUsersOrACLs {
		return false
	}
	host, _, err := net.SplitHostPort(z.EmbeddedListen)
	if err != nil { // nothing can listen on a malformed address
		return false
	}
	if host == "localhost" {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return err != nil || !ip.IsLoopback() // a host name, or the empty host for all interfaces, counts as reachable
}
