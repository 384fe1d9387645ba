// Package blackout tests that a loss never spreads. It has only tests.
//
// Each seed runs one broker or three under load, and then cuts the power of all brokers and ZooKeeper. Brokers and clients return
// in any order. The clients write what they see into a history, and a checker compares it with the end state.
//
//	plan_test.go       what a seed chooses
//	site_test.go       the cluster, and the course of a run
//	topics_test.go     its topics
//	outage_test.go     the failures and the recoveries
//	client_test.go     what all clients share; producer_, txn_, reader_ and worker_test.go have the clients
//	history_test.go    what has happened
//	end_state_test.go  what the cluster has in the end
//	rules_test.go      the checker
//
// An "era" is the time between two failures. Era 0 is before the first one, and "afterwards" means in the last era.
package blackout
