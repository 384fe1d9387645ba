package share

import "strings"

// clientTraits says how a client library behaves, where the broker has to treat libraries differently. No other code of
// this package looks at a client's name. The zero value describes an unknown library.
type clientTraits struct {
	// fetchesRoundRobin means that the client fetches from one broker at a time, and not from all at once. In a job
	// queue this has two consequences:
	//
	//   - A broker without records responds at once, or after a short wait, to a member that seems to get work elsewhere.
	//     A long wait would keep the member from the brokers that have records (round_robin.go).
	//   - The member's locks keep their normal duration. Longer locks (stretch_locks.go) are only for clients in which a record can
	//     wait behind the records of other brokers.
	fetchesRoundRobin bool

	// dropsRecordsOnDisconnect means that the client forgets its records when its connection closes. The session then
	// ends with the connection. For other clients it can outlive the connection during a long job (long_jobs.go).
	dropsRecordsOnDisconnect bool

	// alwaysFetchesAhead means that the client acquires records before the application asks for them. Each stop of a
	// worker would use up a delivery of these records. When such a client closes its session, the broker therefore takes them
	// back without counting the delivery. It does so even in a group that has only Kafka's settings (stop.go).
	alwaysFetchesAhead bool

	// releasesOnlyOnRequest means that the client releases a record only if the application says so, even in the request that
	// closes the session. These releases always count as deliveries. When other clients close, they may also release records that
	// the application has never seen, and the broker must tell the two kinds apart (stop.go).
	releasesOnlyOnRequest bool
}

// knownClients lists the libraries that have traits. matches gets the software name of the client's ApiVersions request.
var knownClients = []struct {
	matches func(software string) bool
	traits  clientTraits
}{
	{isJava, clientTraits{releasesOnlyOnRequest: true}},
	{isLibrdkafka, clientTraits{fetchesRoundRobin: true, dropsRecordsOnDisconnect: true, releasesOnlyOnRequest: true}},
	{isFranzGo, clientTraits{alwaysFetchesAhead: true}},
}

func isJava(software string) bool    { return software == "apache-kafka-java" }
func isFranzGo(software string) bool { return software == "kgo" }

// isLibrdkafka also matches the libraries that are built on librdkafka.
func isLibrdkafka(software string) bool {
	return strings.Contains(software, "rdkafka") || strings.HasPrefix(software, "confluent-kafka")
}

func traitsOf(software string) clientTraits {
	for _, client := range knownClients {
		if client.matches(software) {
			return client.traits
		}
	}
	return clientTraits{}
}
