// Package security has no code of its own. The packages below it find out who a client is (sasl, tlsconf), and decide what the
// client may do (acl). The type protocol.Principal names a client.
package security
