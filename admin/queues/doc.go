// Package queues has the rules of queues, and the steps that create and change one. It is a Kafka client.
//
// The commands and the console fill a [Wish], show its [Plan], and execute that. gracchus apply plans many queues at once, so it
// calls the rules itself: [Defaults], [Prober], [Limit] and the methods of [Queue]. All of them return the same sentences.
package queues
