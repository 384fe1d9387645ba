// Package simulator runs brokers inside a bubble of testing/synctest. Their clock, disks and network are simulated, so a
// test waits for nothing real, and a busy host does not change its result. Only tests may import this package.
//
//	func TestOrders(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) {
//			c := simulator.Start(t, simulator.Brokers(3), simulator.Topic("orders", 2))
//			client := c.Client()
//			...
//			c.KillBroker(1)
//			...
//		})
//	}
package simulator
