package config

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

// Kafka takes its credentials for ZooKeeper not from server.properties, but from Java's system properties (-D) and from the JAAS
// login file that they name. Gracchus reads both into the type JVM. The login file's section Client has the broker's
// own credentials. If the broker runs an embedded ZooKeeper, the section Server has the users who may log in to it.

// ZooKeeperLogin says how this broker authenticates to ZooKeeper.
type ZooKeeperLogin struct {
	User     string // for authentication with DIGEST-MD5
	Password Secret
	Kerberos *Kerberos // for authentication with Kerberos instead
	// Principal is the Kerberos principal of all ZooKeeper servers. Its realm has no effect. If it is "", the principal of each
	// server is made of Kerberos.Service and the server's host name.
	Principal string
	// Canonicalize replaces that host name by its canonical name from DNS.
	Canonicalize bool
}

const setACL = "zookeeper.set.acl"

// clientSectionProperty is the system property that names the section for authentication at ZooKeeper.
const clientSectionProperty = "zookeeper.sasl.clientconfig"

// digestModule is the login module for DIGEST-MD5, of clients and of servers.
const digestModule = "org.apache.zookeeper.server.auth.DigestLoginModule"

// setZooKeeperAccess sets how this broker authenticates to ZooKeeper, who may use the embedded one, and
// whether znodes get ACLs.
func setZooKeeperAccess(b *Broker, v values) (err error) {
	z := &b.ZooKeeper
	if z.Embedded && z.EmbeddedListen == "" {
		return nil // the embedded ZooKeeper has no port, so only this broker can reach it
	}
	z.SetACL = v.bool(setACL)
	if z.Embedded {
		if err := setEmbeddedUsers(z, b.JVM); err != nil {
			return err
		}
		if z.Users == nil { // nobody can log in to the embedded ZooKeeper, so this broker needs no login either
			return z.checkACL()
		}
	}
	if z.Login, err = zooKeeperLoginOf(b.JVM); err != nil {
		return err
	}
	return z.checkACL()
}

// checkACL returns an error if znodes get ACLs although the broker has no identity that could own them.
func (z *ZooKeeper) checkACL() error {
	hasCertificate := z.TLS != nil && z.TLS.KeyStore.Exists()
	if !z.SetACL || z.Login != nil || hasCertificate {
		return nil
	}
	sections := "a section Client"
	if z.Embedded {
		sections = "the sections Server and Client"
	}
	return wrongValue(setACL, "true",
		"false, unless this broker authenticates to ZooKeeper: put "+sections+" with a login module into a file, and name the file in "+
			jvm.Variable+" with -D"+jvm.LoginFile+"=FILE. A client certificate (zookeeper.ssl.keystore.location) serves as well")
}

// sectionOf returns the section of the login file that a system property names, or else the section defaultName.
func sectionOf(java JVM, property, defaultName string) (name string, entries []jaas.Entry) {
	name = cmp.Or(java.Properties[property], defaultName)
	return name, java.logins[name]
}

// zooKeeperLoginOf returns the login from the first login module in the section Client, or nil if there is no such section.
func zooKeeperLoginOf(java JVM) (*ZooKeeperLogin, error) {
	section, logins := sectionOf(java, clientSectionProperty, "Client")
	fail := func(err error) (*ZooKeeperLogin, error) {
		return nil, fmt.Errorf("authentication at ZooKeeper: section %s of %s: %w", section, java.Properties[jvm.LoginFile], err)
	}
	switch {
	case len(logins) == 0 && java.Properties[clientSectionProperty] != "":
		return fail(errors.New("the section is missing, but -D" + clientSectionProperty + " names it"))
	case len(logins) == 0:
		return nil, nil
	case strings.EqualFold(java.Properties["zookeeper.sasl.client"], "false"):
		return fail(errors.New("the section is there, but -Dzookeeper.sasl.client=false switches authentication off; " +
			"remove one of them"))
	}
	l := &ZooKeeperLogin{
		Principal:    java.Properties["zookeeper.server.principal"],
		Canonicalize: !strings.EqualFold(java.Properties["zookeeper.sasl.client.canonicalize.hostname"], "false"),
	}
	switch logins[0].Class {
	case digestModule, jaas.Plain, jaas.Scram: // for ZooKeeper's client, they all only hold a name and a password
		password, hasPassword := logins[0].Options["password"]
		l.User = logins[0].Options["username"]
		l.Password = Secret(password)
		if l.User == "" || !hasPassword {
			return fail(fmt.Errorf("%s needs the options username and password", logins[0].Class))
		}
	case jaas.Kerberos:
		var err error
		if l.Kerberos, err = kerberosAccount(logins, java); err != nil {
			return fail(err)
		}
		// Despite its name, this property is the service name of ZooKeeper's servers.
		l.Kerberos.Service = cmp.Or(java.Properties["zookeeper.sasl.client.username"], "zookeeper")
	default:
		return fail(fmt.Errorf("the login module %s is not supported; %s, %s, %s and %s are",
			logins[0].Class, digestModule, jaas.Plain, jaas.Scram, jaas.Kerberos))
	}
	return l, nil
}
