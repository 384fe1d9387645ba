package imageenv

import (
	"cmp"
	"fmt"
	"strings"
)

// This file turns the ZooKeeper variables of Bitnami's Kafka image into broker properties.

const (
	zooKeeperProtocol = "KAFKA_ZOOKEEPER_PROTOCOL"
	zooKeeperUser     = "KAFKA_ZOOKEEPER_USER"
	zooKeeperPassword = "KAFKA_ZOOKEEPER_PASSWORD"
)

// addZooKeeperAccess sets TLS and authentication for the connection to ZooKeeper.
func (c *Container) addZooKeeperAccess() error {
	protocol, err := c.env.choice(zooKeeperProtocol, "PLAINTEXT", "SASL", "SSL", "SASL_SSL")
	if err != nil {
		return err
	}
	user := User{Name: c.env[zooKeeperUser], Password: c.env[zooKeeperPassword]}
	hasUser := user != User{}
	sasl := strings.HasPrefix(protocol, "SASL")
	tls := strings.HasSuffix(protocol, "SSL")
	switch connect := c.Properties.value("zookeeper.connect"); {
	case !sasl && !tls && !hasUser:
		return nil
	case connect == "" || connect == "embedded":
		return fmt.Errorf("%s and %s are for a ZooKeeper of your own: set KAFKA_CFG_ZOOKEEPER_CONNECT, or remove them",
			zooKeeperProtocol, zooKeeperUser)
	case !sasl && hasUser && c.env[zooKeeperProtocol] != "": // the protocol without SASL is the operator's choice, not the default
		return fmt.Errorf("%s is set, but %s=%s has no authentication: set it to SASL or SASL_SSL, or remove the user",
			zooKeeperUser, zooKeeperProtocol, protocol)
	case sasl || hasUser: // if no protocol is given, a user alone turns SASL on
		if user.Name == "" || user.Password == "" {
			return fmt.Errorf("authentication at ZooKeeper needs %s and %s", zooKeeperUser, zooKeeperPassword)
		}
		c.ZooKeeperUser = &user
	}
	if tls {
		return c.addZooKeeperTLS()
	}
	return nil
}

func (c *Container) addZooKeeperTLS() error {
	format, err := c.env.choice("KAFKA_ZOOKEEPER_TLS_TYPE", "JKS", "PEM")
	if err != nil {
		return err
	}
	if err := c.setForVariable(zooKeeperProtocol, "zookeeper.ssl.client.enable", "true"); err != nil {
		return err
	}
	const trustStore, keyStore = "zookeeper.ssl.truststore.location", "zookeeper.ssl.keystore.location"
	trusted := cmp.Or(c.env["KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_FILE"], c.certificateFile("zookeeper.truststore", format))
	if !c.Properties.has(trustStore) && !exists(trusted) {
		return fmt.Errorf("%s asks for TLS, and there is no trust store for ZooKeeper: mount it at %s", zooKeeperProtocol, trusted)
	}
	c.Properties.fill(trustStore, trusted)
	switch keys := c.certificateFile("zookeeper.keystore", format); {
	case c.Properties.has(keyStore): // the operator has set a key store
	case !exists(keys): // a client needs no key store
	case format == "PEM": // the key and the certificate are two files
		// Read zookeeper.keystore.key and zookeeper.keystore.pem into the two properties with this prefix.
		if err := c.fillKeyPair("gracchus.zookeeper.ssl.keystore", "zookeeper.keystore"); err != nil {
			return err
		}
	default:
		c.Properties.fill(keyStore, keys)
	}
	const verify = "KAFKA_ZOOKEEPER_TLS_VERIFY_HOSTNAME"
	switch value := strings.ToLower(c.env[verify]); {
	case value == "0" || value == "no" || value == "false":
		c.Properties.fill("zookeeper.ssl.endpoint.identification.algorithm", "") // an empty value turns the check of the host name off
	case value != "" && !isYes(value):
		return fmt.Errorf("%s: %q is not accepted here; it takes true or false", verify, c.env[verify])
	}
	if err := c.fillFrom("KAFKA_ZOOKEEPER_TLS_KEYSTORE_PASSWORD", "zookeeper.ssl.keystore.password"); err != nil {
		return err
	}
	return c.fillFrom("KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_PASSWORD", "zookeeper.ssl.truststore.password")
}
