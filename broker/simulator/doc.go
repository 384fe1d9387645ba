// Package simulator runs brokers inside a bubble of testing/synctest. Their clock, disks and network are simulated, so a
// test waits for nothing real. Only tests may import this package.
//
//	func TestOrdersSurviveAKill(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) {
//			c := simulator.Start(t, simulator.Brokers(3), simulator.Topic("orders", 2))
//			client := c.Client(kgo.DefaultProduceTopic("orders"))
//			c.KillBroker(1)
//			if err := client.ProduceSync(t.Context(), kgo.StringRecord("tea")).FirstErr(); err != nil {
//				t.Fatal(err)
//			}
//		})
//	}
//
// # Three ways to run brokers
//
//   - [Start] returns a cluster that is ready, and stops it when the test ends. Use it if the test only needs brokers.
//   - [NewHost] runs one broker with the embedded ZooKeeper. The test can fill or break its disk, and start a broker on the
//     state after a crash. Hosts on one network can also form a cluster, see [HostZooKeeper].
//   - [New] returns a cluster for random faults. The test starts its nodes and clients, plays a schedule, and ends with
//     [Cluster.Close] and [Cluster.Report]. TestClusterInBubble in package broker is an example. Package blackout
//     cuts the power of such a cluster under load, or damages a disk.
//
// # Words
//
//   - A bubble is a group of goroutines with its own clock. The clock advances only while all of them wait.
//   - A [Host] is a computer for one broker. Its network has no delays and no faults.
//   - A [Node] is the computer of one broker in a [Cluster]. That network delays messages, and its links can fail.
//   - A member is a broker whose ZooKeeper runs outside of it, see [MemberProperties].
//   - A front is a further address of a cluster's ZooKeeper. It looks like a server of an ensemble.
//   - A [Wire] is a plain connection to a broker. Unlike a real client, it repeats nothing.
//   - The main topic is the topic of [Producer], [Consumer], [Observer] and [Groups]. These clients check each response.
//   - A [Fault] happens at a random time, and a [Failpoint] causes one between two writes. A schedule lists faults with
//     their times.
//   - A seed chooses the schedule and the delays of the network, see [EachSeed]. The Go scheduler still orders what
//     happens at the same time.
//   - A violation is a broken promise, such as a lost record. Any goroutine records one with Cluster.Violation.
//   - The history is the list of faults, waits and other notes. A failed test prints it.
//
// # Limits
//
//   - The clock stands still while a goroutine waits for a mutex. franz-go holds a mutex while it asks for a producer id, and
//     another one while it joins a classic group or commits. If such a request needs time and a second goroutine wants the
//     mutex, the test hangs. The network of [Start] therefore has no delay, and a test whose commit must fail needs brokertest.
//   - Records that are compressed with zstd need package brokertest. A zstd codec has a channel, which belongs to the bubble
//     that has created it. The broker keeps its codecs in pools, and franz-go closes them in a finalizer. Both end the process.
package simulator
