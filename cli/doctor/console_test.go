package doctor

import (
	"context"
	"html"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/client"
)

var shownProblem = regexp.MustCompile(`(?s)<p class="what">.*?</span>\s*(.*?)</p>\s*<p>(.*?)</p>`)

// expectInConsole fails the test unless a broker's console shows the problems of a report in their order, and no others.
func (c *memoryCluster) expectInConsole(id int, r Report) {
	c.t.Helper()
	var got, want []string
	for _, found := range shownProblem.FindAllStringSubmatch(c.expectPage(id, "/problems", 200), -1) {
		if !strings.Contains(found[1], "may open") { // it depends on the machine
			got = append(got, html.UnescapeString(found[1]+" -> "+found[2]))
		}
	}
	for _, p := range r.Problems {
		want = append(want, p.What+" -> "+p.Do)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("the console shows\n%s\nand doctor\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestConsoleShowsTheSameProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		allBrokers := admin.Resource{Type: kmsg.ConfigResourceTypeBroker}
		c.must(allBrokers.Alter(t.Context(), c.client, []admin.Property{{Name: "gracchus.failover.timout.ms", Value: "1"}}, nil))
		_, err := kadm.NewClient(c.client).CreateTopic(t.Context(), 1, 1, map[string]*string{"min.insync.replicas": new("2")}, "thin")
		c.must(err)
		time.Sleep(time.Second)
		r := c.examineAll(client.DefaultTimeout)
		check(t, r, "under-min-isr: fewer replicas than", "unknown-setting: gracchus.failover.timout.ms")
		c.expectInConsole(1, r)
		c.expectInConsole(2, r)

		c.processes[3].Kill()
		time.Sleep(10 * time.Second)
		r = c.examineAll(client.DefaultTimeout)
		expectOnce(t, ReportText(r), "Broker 3 was evicted", "Broker 3 does not run, so")
		c.expectInConsole(1, r)
	})
}

// To a client, a frozen broker accepts connections and never responds.
func TestFrozenBrokerWithinTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			if address != "broker-2:9092" {
				return c.operator.Dial(ctx, address)
			}
			near, far := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, far) }() // ends when near is closed
			return near, nil
		}
		for _, servers := range []string{"broker-1:9092", "broker-2:9092,broker-3:9092"} {
			const timeout = 5 * time.Second
			begun := time.Now()
			r := examineThrough(t, servers, timeout, dial)
			if took := time.Since(begun); took > timeout {
				t.Errorf("with %s, doctor took %v", servers, took)
			}
			check(t, r, "unreachable-broker: Broker 2 does not respond at broker-2:9092, the address that clients get for it: it accepts connections")
			expectOnce(t, ReportText(r), "ok +All replicas", "skipped .* growing lag on broker 2", "skipped +some groups that may be queues")
			if text := ReportText(r); strings.Contains(text, "firewall") || strings.Contains(text, "No group has a lag") {
				t.Errorf("with %s, the report is\n%s", servers, text)
			}
		}
	})
}

func TestDeadBootstrapServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			if address == "alias:9092" {
				address = "broker-3:9092"
			}
			return c.operator.Dial(ctx, address)
		}
		r := examineThrough(t, "broker-1:9092,broker-1:9999,alias:9092,broker-2:9092", 5*time.Second, dial)
		check(t, r, "bootstrap-server: Clients lose time at the bootstrap server broker-1:9999")
	})
}

// Brokers read the settings of topics from ZooKeeper, and notice its silence only after a while.
func TestCheckThatRunsOutOfTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startInMemory(t)
		for _, host := range []string{"broker-2", "broker-3"} {
			c.network.Cut(host, "zookeeper")
		}
		defer c.network.Clear()
		const timeout = 3 * time.Second
		begun := time.Now()
		text := ReportText(examineThrough(t, "broker-2:9092", timeout, c.operator.Dial))
		if took := time.Since(begun); took > timeout || strings.Contains(text, "All replicas") {
			t.Errorf("after %v, the report is\n%s", took, text)
		}
		expectOnce(t, text, "skipped +partitions and replicas: the check did not finish in time")
	})
}
