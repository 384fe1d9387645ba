// Package admin is the Kafka client that the commands, the console and `gracchus doctor` share. It asks a
// cluster for groups, offsets, lag, queues, relay topics, transactions and the brokers' reports. Its callers
// only parse their input and print the results.
//
// It works with brokers of Kafka, too. If a broker does not respond or the user lacks a right, most functions
// return what they have found, together with the reason why the rest is missing.
//
// Packages mirror, share, relay and tiering define the words of mirrors, queues, relay topics and tiered topics. Package group
// defines those of streams groups, storage those of damage, and election those of lost records. Package report defines
// a report. This package adds:
//
//   - The author is the user who changes ACLs. A lock-out takes a needed right on the cluster from the author or the brokers.
//   - A resource is open to everybody if it has no ACL, and allow.everyone.if.no.acl.found is true.
//   - A letter is a dead letter. A resend sends letters back to their topics (package deadletters).
//
// This package and those below it are no promised API. They can change in any release.
package admin
