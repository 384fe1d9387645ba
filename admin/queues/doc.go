// Package queues creates and changes queues, and has the rules for their settings. It is a Kafka client.
//
// The commands and the console describe what the user asks for in a [Wish], show the resulting [Plan], and execute that plan.
// The command gracchus apply plans many queues at once, so it uses the rules directly: [Defaults], [Prober], [Limit] and the methods
// of [Queue]. Either way, the user gets the same warnings and errors.
//
// The letter topic is a queue's dead letter topic. The priority of a queue lists the topics whose records it delivers first, the
// most urgent at the front.
package queues
