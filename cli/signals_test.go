package cli

import (
	"context"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/brokertest"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

// awaitEnd waits for a command that was told to end. Its --timeout is an hour.
func awaitEnd(t *testing.T, ended <-chan result) result {
	t.Helper()
	select {
	case got := <-ended:
		return got
	case <-time.After(time.Minute):
		t.Fatal("the command has not ended")
		return result{}
	}
}

func TestSignalEndsTheWaitForABroker(t *testing.T) {
	for _, command := range []string{"consume jobs --group g", "produce jobs"} {
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		ended := make(chan result, 1)
		go func() {
			ended <- runInto(t.Context(), &strings.Builder{}, append(strings.Fields(command), "--timeout", "1h", "-b", silent.Addr().String())...)
		}()
		conn, err := silent.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if got := awaitEnd(t, ended); strings.Contains(got.err, silent.Addr().String()) || (got.code == 0) != strings.HasPrefix(command, "consume") {
			t.Errorf("gracchus %s ends with %+v", command, got)
		}
	}
}

func TestConsumeEndsAlthoughItsOutputBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		defer func(before time.Duration) { cmdline.AfterSignal = before }(cmdline.AfterSignal)
		cmdline.AfterSignal = 100 * time.Millisecond
		succeed(t, "a\n", "produce", "jobs")
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		ended := make(chan result, 1)
		go func() {
			ended <- runInto(ctx, writerFunc(func([]byte) (int, error) {
				interrupt()
				<-t.Context().Done()
				return 0, syscall.EPIPE
			}), "consume", "jobs", "--from-beginning", "--timeout", "1h")
		}()
		if got := awaitEnd(t, ended); got.code != exit.Failed || !strings.Contains(got.err, "interrupted") {
			t.Errorf("got %+v", got)
		}
	})
}

// The coordinator cannot write when the member wants to commit and to leave. Its errors ask for a retry.
// The test has the real clock: a rejoin may wait for the mutex of the commit, which would stop a simulated one.
func TestMemberEndsAlthoughItCannotCommit(t *testing.T) {
	if testing.Short() {
		t.Skip("its commands wait for their timeouts")
	}
	kafka := brokertest.Start(t, brokertest.Brokers(2), brokertest.Topic("jobs", 1),
		brokertest.Property("offsets.topic.replication.factor", "2"), brokertest.Property("min.insync.replicas", "2"))
	useServers(t, kafka.Addr)
	succeed(t, "a\n", "produce", "jobs")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	printed, ended := make(chan struct{}), make(chan result, 1)
	go func() {
		once := sync.OnceFunc(func() { printed <- struct{}{}; <-ctx.Done() })
		ended <- runInto(ctx, writerFunc(func(p []byte) (int, error) {
			once()
			return len(p), nil
		}), "consume", "jobs", "--group", "g", "--from-beginning", "--timeout", "1h")
	}()
	<-printed
	coordinator := kadm.NewClient(newKafkaClient(t)).FindGroupCoordinators(ctx, "g")["g"]
	if coordinator.Err != nil {
		t.Fatal(coordinator.Err)
	}
	kafka.StopBroker(3 - int(coordinator.NodeID))
	interrupt()
	if got := awaitEnd(t, ended); got.code != 0 || !strings.Contains(got.err, "are not committed") {
		t.Errorf("got %+v", got)
	}
}
