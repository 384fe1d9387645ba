// Package kerberos implements the SASL mechanism GSSAPI (RFC 4752) with Kerberos 5, for clients that
// authenticate to the broker, and for the broker as a client of other brokers and of ZooKeeper.
//
// An [Account] is a principal whose keys are in a keytab. It accepts the tickets of clients, and it
// gets tickets for other services. gokrb5 has the encryption and the messages. This package has what
// gokrb5 lacks: the response to clients that want mutual authentication, the signed messages of an
// acceptor (RFC 4121), a bounded replay cache, and requests to a KDC that a context can end.
//
// gokrb5 panics on some messages that are too short. So it gets only messages whose lengths were
// checked; see decrypt.
package kerberos

// Mechanism is the name of the mechanism.
const Mechanism = "GSSAPI"
