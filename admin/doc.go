// Package admin is the Kafka client that the commands, the console and `gracchus doctor` share. It asks a
// cluster for groups, offsets, lag, queues, relay topics, transactions and the brokers' reports. Its callers
// only parse their input and print the results.
//
// It works with brokers of Kafka, too. If a broker does not respond or the user lacks a right, most functions
// return what they have found, together with the reason why the rest is missing.
//
// This package and those below it are no promised API. They can change in any release.
package admin
