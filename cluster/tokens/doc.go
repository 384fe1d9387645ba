// Package tokens has the delegation tokens of a cluster (KIP-48). A client that has authenticated gets a token
// from any broker, and passes it to other processes, such as the workers of a job. Until the token expires, those
// processes can authenticate as that client without knowing its password.
//
// The tokens are stored in ZooKeeper, and [Manager] caches them. A token's secret, its HMAC, is not stored: each broker computes it
// from the token's id and delegation.token.secret.key.
package tokens
