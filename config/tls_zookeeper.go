package config

import (
	"strings"
)

// A key store for ZooKeeper as PEM text.
const (
	zooKeeperKey   = "gracchus.zookeeper.ssl.keystore.key"
	zooKeeperChain = "gracchus.zookeeper.ssl.keystore.certificate.chain"
)

// zooKeeperTLSOf reads the settings for TLS to ZooKeeper. It returns nil if TLS is off.
func zooKeeperTLSOf(v values) (*TLS, error) {
	if !v.bool("zookeeper.ssl.client.enable") {
		return nil, nil
	}
	t := &TLS{CheckHostname: strings.EqualFold(v.string("zookeeper.ssl.endpoint.identification.algorithm"), "https")}
	var err error
	if t.KeyStore, err = zooKeeperStoreOf("zookeeper.ssl.keystore", v); err != nil {
		return nil, err
	}
	key := v.string(zooKeeperKey)
	chain := v.string(zooKeeperChain)
	if key != "" || chain != "" {
		if key == "" || chain == "" || t.KeyStore.Location != "" {
			return nil, wrongValue(zooKeeperKey, hidden,
				"a key only together with "+zooKeeperChain+", and without zookeeper.ssl.keystore.location")
		}
		t.KeyStore.Key = Secret(key)
		t.KeyStore.Certificates = Secret(chain)
	}
	if t.TrustStore, err = zooKeeperStoreOf("zookeeper.ssl.truststore", v); err != nil {
		return nil, err
	}
	const (
		protocol  = "zookeeper.ssl.protocol"
		protocols = "zookeeper.ssl.enabled.protocols"
		suites    = "zookeeper.ssl.cipher.suites"
	)
	property := protocols
	enabled := v.list(protocols)
	if len(enabled) == 0 {
		property = protocol
		enabled = []string{v.string(protocol)}
	}
	if err := t.setVersions(property, enabled); err != nil {
		return nil, err
	}
	return t, t.setCipherSuites(suites, v.list(suites))
}

func zooKeeperStoreOf(prefix string, v values) (Store, error) {
	s := Store{Properties: prefix, Location: v.string(prefix + ".location"), Password: Secret(v.string(prefix + ".password"))}
	switch given := v.string(prefix + ".type"); strings.ToUpper(given) {
	case "", "JKS", "PKCS12", "P12", "PEM": // the content of the file tells the format
	default:
		return s, notSupported(prefix+".type", given, "only JKS, PKCS12 and PEM are supported")
	}
	return s, nil
}
