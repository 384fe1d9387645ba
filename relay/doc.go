// Package relay passes the records of relay topics on to other topics: by routes, after a delay, or
// after the commit of a half message. docs/guides/relay.md describes this for users, and docs/design/relay.md
// describes the design. The package is not a promised API.
//
// A [Relay] runs one worker for each relay partition that this broker leads. The worker is the only
// goroutine that touches the partition's machine (package machine), which makes all decisions. This
// package gives the machine its clock, its log and its connections.
package relay
