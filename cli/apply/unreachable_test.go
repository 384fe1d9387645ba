package apply

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// withFirewalls runs a test for each way in which a firewall can close broker 3 to the commands.
func withFirewalls(t *testing.T, test func(t *testing.T, closeThird func(*testCluster))) {
	for name, closeThird := range map[string]func(*testCluster){
		"refusing": func(c *testCluster) { c.refusing[3].Store(true) },
		"silent":   func(c *testCluster) { c.deaf[3].Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, closeThird) })
		})
	}
}

func TestBrokerBehindAFirewall(t *testing.T) {
	withFirewalls(t, func(t *testing.T, closeThird func(*testCluster)) {
		c := startCluster(t)
		c.apply("acls: {User:shop: [{topic: orders, allow: Write}]}")
		closeThird(c)
		c.delay(3, 100*time.Millisecond)

		// The prefix replaces the name. Broker 3 must have one of them at every moment, although it learns of changes late.
		third := c.client("admin").Broker(3)
		seen := make(chan []string, 1)
		go func() {
			var states []string
			defer func() { seen <- states }()
			for len(states) == 0 || states[len(states)-1] != "PREFIXED" {
				acls, err := admin.AllACLs(t.Context(), third)
				if err != nil {
					return
				}
				var kinds []string
				for _, a := range acls {
					kinds = append(kinds, a.PatternType)
				}
				states = append(states, strings.Join(kinds, "+"))
				time.Sleep(100 * time.Millisecond)
			}
		}()
		began := time.Now()
		const file = "topics: {orders: }\nacls: {User:shop: [{topic: orders, prefix: true, allow: Write}]}"
		c.expect("admin", file, 0, "warning: broker 3 cannot be reached from here")
		if took := time.Since(began); took > 25*time.Second {
			t.Errorf("the command has waited for %v of simulated time", took)
		}
		both := 0
		for _, state := range <-seen {
			if state == "" {
				t.Error("broker 3 had no ACL for a moment")
			}
			if strings.Contains(state, "+") {
				both++
			}
		}
		if both < 10 {
			t.Errorf("broker 3 had both ACLs in only %d looks, so the command has not paused", both)
		}
	})
}

// Broker 3 has a principal of its own, which only the other brokers can name.
func TestLockoutOfABrokerBehindAFirewall(t *testing.T) {
	withFirewalls(t, func(t *testing.T, closeThird func(*testCluster)) {
		c := startClusterWith(t, func(id int) map[string]string {
			given := brokerProperties(id, []string{"allow.everyone.if.no.acl.found=true", "super.users=User:admin"})
			if id == 3 {
				const login = "listener.name.sasl_plaintext.plain.sasl.jaas.config"
				given[login] = strings.Replace(given[login], jaas.Plain+` required username="broker" password="broker"`,
					jaas.Plain+` required username="worker" password="worker"`, 1)
			}
			return given
		})
		c.apply("topics: {orders: {partitions: 3, replicationFactor: 3}}")
		closeThird(c)
		const file = "acls: {User:broker: [{cluster: true, allow: ClusterAction}]%s}"
		poll.Until(t, "broker 3 fetches from the others", func() bool {
			_, notes := c.try("admin", fmt.Sprintf(file, ""), nil)
			return strings.Contains(notes, "User:worker")
		})
		for range 4 { // the client takes turns among the brokers
			notes := c.expect("admin", fmt.Sprintf(file, ""), exit.Failed, "this locks out the brokers: User:worker loses ClusterAction")
			if !strings.Contains(notes, "brokers that have not told their principal (broker 3)") {
				t.Error(notes)
			}
		}
		c.expect("admin", fmt.Sprintf(file, ", User:worker: [{cluster: true, allow: ClusterAction}]"), 0, "Made 2 changes")
	})
}

func TestBrokerThatBecomesReachableIsChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "zookeeper.session.timeout.ms=60000")
		c.apply("acls: {User:shop: [{topic: orders, allow: Write}]}")
		c.refusing[3].Store(true)
		c.delay(3, 10*time.Second)
		defer c.delay(3, 0)
		open := func() { c.refusing[3].Store(false) }
		code, notes := c.try("admin", "acls: {User:shop: [{topic: orders, prefix: true, allow: Write}]}", open, "--execute", "--timeout", "4s")
		if code != exit.Failed || !strings.Contains(notes, "broker 3 does not show the ACL") {
			t.Errorf("exit code %d: %s", code, notes)
		}
	})
}
