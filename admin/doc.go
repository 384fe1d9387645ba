// Package admin is the Kafka client that the commands, the console and `gracchus doctor` share. It asks a
// cluster for groups, offsets, lag, queues, relay topics, transactions and the brokers' reports. Its callers
// only parse their input and print the results.
//
// It works with brokers of Kafka, too. If a broker does not respond or the user lacks a right, most functions
// return what they have found, together with the reason why the rest is missing.
//
// Its words:
//
//   - A report is data about its own state that a Gracchus broker returns through DescribeConfigs.
//   - A review finds what a user must be warned of before a change. An unknown fact is something that could not be found out.
//   - The author is the user who changes ACLs. A lock-out takes a needed right on the cluster from the author or the brokers.
//   - A resource is open to everybody if it has no ACL, and allow.everyone.if.no.acl.found is true.
//   - A letter is a dead letter. A resend sends letters back to their topics (package deadletters).
//   - A route is the setting of a relay topic that selects the records for one target.
//   - The rules for topics are settings of all brokers. They limit the names and settings of topics, or protect topics from deletion.
//   - A trim deletes the oldest records of a topic.
//   - Damage is a part of a log that a broker cannot read intact. A scrub is a check of logs for damage.
//
// This package and those below it are no promised API. They can change in any release.
package admin
