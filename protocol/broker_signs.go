package protocol

// A broker that connects to another one shows by two signs that it is no client: its ALPN protocol and its software name. It then need
// not wait at the connection limits. Neither sign gives it any right.
const (
	// BrokerALPN is the application protocol that a broker offers in its TLS handshake. No server selects it, and a server without
	// ALPN ignores it. The slash keeps it apart from all host names.
	BrokerALPN = "gracchus-broker/1"
	// BrokerSoftwareName and BrokerSoftwareVersion are in a broker's ApiVersions requests. The version is the release of Kafka whose
	// protocol brokers speak with each other.
	BrokerSoftwareName, BrokerSoftwareVersion = "gracchus", "3.9"
)
