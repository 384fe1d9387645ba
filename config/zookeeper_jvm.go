package config

import (
	"maps"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

// zooKeeperJavaProperties maps Kafka's TLS properties for ZooKeeper to the system properties of
// ZooKeeper's Java client. If server.properties lacks one, Kafka uses the system property of its JVM.
var zooKeeperJavaProperties = map[string]string{
	"zookeeper.ssl.client.enable":       "zookeeper.client.secure",
	"zookeeper.ssl.keystore.location":   "zookeeper.ssl.keyStore.location",
	"zookeeper.ssl.keystore.password":   "zookeeper.ssl.keyStore.password",
	"zookeeper.ssl.keystore.type":       "zookeeper.ssl.keyStore.type",
	"zookeeper.ssl.truststore.location": "zookeeper.ssl.trustStore.location",
	"zookeeper.ssl.truststore.password": "zookeeper.ssl.trustStore.password",
	"zookeeper.ssl.truststore.type":     "zookeeper.ssl.trustStore.type",
	"zookeeper.ssl.protocol":            "zookeeper.ssl.protocol",
	"zookeeper.ssl.enabled.protocols":   "zookeeper.ssl.enabledProtocols",
	"zookeeper.ssl.cipher.suites":       "zookeeper.ssl.ciphersuites",
	"zookeeper.ssl.crl.enable":          "zookeeper.ssl.crl",
	"zookeeper.ssl.ocsp.enable":         "zookeeper.ssl.ocsp",
}

// withJavaProperties returns a copy of the broker's values v, with the TLS settings for ZooKeeper that are system properties of
// the JVM. It also refuses the checks for revoked certificates (CRL and OCSP), because Go's TLS has neither.
func withJavaProperties(v values, given map[string]string, java JVM) (values, error) {
	all := maps.Clone(v)
	for property, name := range zooKeeperJavaProperties {
		value, set := java.Properties[name]
		if _, isGiven := given[property]; !set || isGiven {
			continue
		}
		p := brokerTable.byName[property]
		canonical, invalid := p.parse(value)
		if invalid != nil {
			return nil, wrongValue(jvm.Variable+": -D"+name, value, p.accepts())
		}
		all[property] = canonical
	}
	for _, property := range []string{"zookeeper.ssl.crl.enable", "zookeeper.ssl.ocsp.enable"} {
		if all.bool("zookeeper.ssl.client.enable") && all.bool(property) {
			return nil, notSupported(property, "true", "only false is supported")
		}
	}
	// The check of the host name is not in the map, because its values differ: ZooKeeper's client has true and false,
	// whereas Kafka's property names an algorithm, and "" turns the check off.
	const endpoint = "zookeeper.ssl.endpoint.identification.algorithm"
	if _, isGiven := given[endpoint]; !isGiven {
		if check, set := java.Properties["zookeeper.ssl.hostnameVerification"]; set && !strings.EqualFold(check, "true") {
			all[endpoint] = ""
		}
	}
	return all, nil
}
