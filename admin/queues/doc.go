// Package queues has the rules of queues, and the steps that create and change one. The commands, gracchus apply and the
// console share them. It is a Kafka client.
package queues
