package protocol

import "strings"

// ConsoleClientID is the client id of the web console. While a broker has lost ZooKeeper, it refuses this client's requests for the
// settings of topics and groups without waiting. All pages of the console share one connection, so a request that waits would block
// them all. The requests of other clients wait, as with Kafka.
const ConsoleClientID = "gracchus-console"

// ConsoleActionClientPrefix begins the client id with which the console makes a change. The browser's address follows.
const ConsoleActionClientPrefix = ConsoleClientID + "@"

// IsConsole reports whether a client id is one of the console's.
func IsConsole(clientID string) bool {
	return clientID == ConsoleClientID || strings.HasPrefix(clientID, ConsoleActionClientPrefix)
}
