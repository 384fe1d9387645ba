// Package blackout tests a whole site under load, when its power fails or a disk is damaged. It has only tests.
//
// In each seed, clients work with plain, compacted, transactional, relay and queue topics and with groups. They write what they see
// into a history, and a checker compares it with the end state.
//
//	plan_test.go       what a seed chooses
//	site_test.go       the cluster, and the course of a run
//	topics_test.go     its topics
//	client_test.go     what all clients share; producer_, txn_, reader_ and worker_test.go have the clients
//	history_test.go    what has happened
//	end_state_test.go  what the cluster has in the end
//	rules_test.go      the checker
//
// # Power failures
//
// TestBlackout checks that nothing is lost with the defaults, and that a loss never spreads with gracchus.durable=false. It runs
// one broker or three, and cuts the power of all brokers and ZooKeeper.
// Brokers and clients return in any order. outage_test.go has the failures and the recoveries.
//
// An "era" is the time between two failures. Era 0 is before the first one, and "afterwards" means in the last era.
//
// # Damaged disks
//
// TestDamage checks that one damaged disk costs no record, gives no client wrong bytes, stops no partition, and heals. It runs three
// brokers, with a tiered topic too. It damages the disk of one broker, the "victim", up to three times. Some seeds instead damage one
// partition on all brokers, at different offsets. Package damagetest chooses the damage. The last era begins after the last damage.
//
// A broker sends the records of the last two seconds unchecked, because they come from the page cache. So while a broker runs, the
// test damages only bytes that are older than three seconds. It puts back an older directory only while the broker is stopped.
//
//	damage_plan_test.go     what a seed chooses, and the brokers' properties
//	damage_test.go          the course of a run
//	damage_strike_test.go   the stops and the damage
//	damage_clients_test.go  further clients
//	damage_end_test.go      further parts of the end state
//	damage_limits_test.go   what the manual names as limits
//
// A failed seed prints its history. It has a line with DAMAGE for each damage, and ends with the brokers' warnings.
package blackout
