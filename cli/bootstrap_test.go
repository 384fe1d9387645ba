package cli

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/cli/connect"
)

// kgo chooses among its bootstrap servers at random, so each command runs several times.
func TestCommandsWithADeadBootstrapServer(t *testing.T) {
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts its connections
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	const closed = "127.0.0.1:1"
	healthy := useBroker(t).Addr
	expect(t, "created topic jobs with 1 partition and 1 replica\n", "", "topic", "create", "jobs")
	t.Setenv(connect.ServersVariable, closed+","+healthy+","+frozen.Addr().String())
	for i := range 5 {
		job := fmt.Sprintf("job %d\n", i)
		expect(t, "", job, "produce", "jobs")
		expect(t, job, "", "consume", "jobs", "--queue", "workers", "--from-beginning", "--max-messages", "1")
	}
	got := run(t, "", "doctor", "--bootstrap-server", frozen.Addr().String()+","+healthy)
	if !strings.Contains(got.out, "The cluster responds at "+healthy) || !strings.Contains(got.out, "Clients reach 1 broker") {
		t.Errorf("doctor blames the healthy broker: %+v", got)
	}
}

func TestTimeoutLengthensARequest(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a slow broker")
	}
	const longerThanKgoWaits = 10*time.Second + 500*time.Millisecond
	var requests atomic.Int32
	slow := &admintest.Cluster{Size: admintest.Size{Brokers: 3, ACLs: 1}, Hook: func(_ int, req kmsg.Request) {
		if req.Key() == kmsg.DescribeACLs.Int16() {
			requests.Add(1)
			time.Sleep(longerThanKgoWaits)
		}
	}}
	defer slow.Stop()
	if err := slow.Start(); err != nil {
		t.Fatal(err)
	}
	got := run(t, "", "acl", "list", "--bootstrap-server", slow.Address(), "--timeout", "90s")
	if got.code != 0 || requests.Load() != 1 {
		t.Errorf("after %d requests: %+v", requests.Load(), got)
	}
}
