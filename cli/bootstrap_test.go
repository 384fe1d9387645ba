package cli

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/cli/connect"
)

// kgo chooses among its bootstrap servers at random, so each command runs several times.
func TestCommandsWithADeadBootstrapServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		frozen, err := useBroker(t).Clients.Listen(newAddress()) // connections succeed without a call of Accept
		if err != nil {
			t.Fatal(err)
		}
		defer frozen.Close()
		const closed = "127.0.0.1:1"
		expect(t, "created topic jobs with 1 partition and 1 replica\n", "", "topic", "create", "jobs")
		t.Setenv(connect.ServersVariable, closed+","+firstBroker+","+frozen.Addr().String())
		for i := range 5 {
			job := fmt.Sprintf("job %d\n", i)
			expect(t, "", job, "produce", "jobs")
			expect(t, job, "", "consume", "jobs", "--queue", "workers", "--from-beginning", "--max-messages", "1")
		}
		got := run(t, "", "doctor", "--bootstrap-server", frozen.Addr().String()+","+firstBroker)
		if !strings.Contains(got.out, "The cluster responds at "+firstBroker) || !strings.Contains(got.out, "Clients reach 1 broker") {
			t.Errorf("doctor blames the healthy broker: %+v", got)
		}
	})
}

func TestTimeoutLengthensARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const longerThanKgoWaits = 10*time.Second + 500*time.Millisecond
		var requests atomic.Int32
		slow := &admintest.Cluster{Size: admintest.Size{Brokers: 3, ACLs: 1}, Hook: func(_ int, req kmsg.Request) {
			if req.Key() == kmsg.DescribeACLs.Int16() {
				requests.Add(1)
				time.Sleep(longerThanKgoWaits)
			}
		}}
		host := useHost(t)
		slow.Listen = func() (net.Listener, error) { return host.Listen(newAddress()) }
		defer slow.Stop()
		if err := slow.Start(); err != nil {
			t.Fatal(err)
		}
		got := run(t, "", "acl", "list", "--bootstrap-server", slow.Address(), "--timeout", "90s")
		if got.code != 0 || requests.Load() != 1 {
			t.Errorf("after %d requests: %+v", requests.Load(), got)
		}
	})
}
