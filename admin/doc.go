// Package admin is the Kafka client that the commands, the console and `gracchus doctor` share. It asks a
// cluster for groups, offsets, lag, queues, relay topics, transactions and the brokers' reports. Its callers
// only parse their input and print the results.
//
// It works with brokers of Kafka, too. If a broker does not respond or the user lacks a right, most functions
// return what they have found, together with the reason why the rest is missing.
//
// Its words:
//
//   - A review finds what a user must be warned of before a change. An unknown fact is something that could not be found out.
//   - The author is the user who changes ACLs. A lock-out takes a needed right on the cluster from the author or the brokers.
//   - A resource is open to everybody if it has no ACL, and allow.everyone.if.no.acl.found is true.
//   - A resend sends dead letters back to their topics (package deadletters).
//   - A trim deletes the oldest records of a topic.
//
// This package and those below it are no promised API. They can change in any release.
package admin
