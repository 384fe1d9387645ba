// Package kerberos implements the SASL mechanism GSSAPI (RFC 4752) with Kerberos 5, for clients that
// authenticate to the broker, and for the broker as a client of other brokers and of ZooKeeper.
//
// An [Account] is a principal whose keys are in a keytab. It accepts the tickets of clients, and it
// gets tickets for other services.
//
// A realm is a Kerberos domain, and a key distribution center (KDC) issues its tickets. A keytab is a file with the secret keys of
// principals. A client logs in to get a ticket-granting ticket (TGT), with which it asks for the tickets of services. An authenticator
// is the encrypted timestamp with which a client proves that a ticket is its own.
//
// The library gokrb5 provides the encryption and the message formats. This package adds what gokrb5 lacks:
//
//   - the response to clients that want mutual authentication,
//   - the signed messages of the server's side (the "acceptor" of RFC 4121),
//   - a replay cache of bounded size, and
//   - requests to the KDC that a context can cancel.
//
// gokrb5 panics on some messages that are too short. So this package checks their lengths first; see decrypt.
package kerberos

// Mechanism is the name of the mechanism.
const Mechanism = "GSSAPI"
