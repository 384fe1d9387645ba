package failover

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/failover/internal/machine"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestClassify(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Err: err} }
	connect := func(err error) error { return &peer.ConnectError{Err: dial(err)} }
	for err, want := range map[error]machine.Failure{
		connect(syscall.ECONNREFUSED):                                machine.Refused,
		connect(syscall.EHOSTUNREACH):                                machine.Unreachable,
		connect(context.DeadlineExceeded):                            machine.Unreachable,
		connect(syscall.EMFILE):                                      machine.Inconclusive,
		connect(&net.DNSError{UnwrapErr: context.DeadlineExceeded}):  0,
		fmt.Errorf("token endpoint: %w", dial(syscall.ECONNREFUSED)): machine.Inconclusive,
		io.EOF:                 machine.Inconclusive,
		syscall.ECONNRESET:     machine.Inconclusive,
		os.ErrDeadlineExceeded: 0,
	} {
		if got := classify(err); got != want {
			t.Errorf("%v: failure %d, want %d", err, got, want)
		}
	}
}

// An address can pass to another broker or another cluster. Their responses must not fence the sender.
func TestRespondsOnlyToItsOwnProbes(t *testing.T) {
	a := New(Config{BrokerID: 2, ClusterID: "one", ZooKeeper: zkmeta.New(nil), View: cluster.NewView()})
	to := func(clusterID string, broker int32) []byte {
		return encodeProbe(clusterID, machine.Probe{From: zkmeta.MemberID{Broker: 1, Epoch: 7}, To: zkmeta.MemberID{Broker: broker}})
	}
	own := to("one", 2)
	if a.Respond(own) == nil || a.Respond(append(own, 0)) == nil {
		t.Error("the broker does not respond to its own probe")
	}
	others := [][]byte{to("one", 3), to("two", 2)}
	for n := range own {
		others = append(others, own[:n])
	}
	for _, probe := range others {
		if response := a.Respond(probe); response != nil {
			t.Errorf("probe %x has the response %x, want none", probe, response)
		}
	}
}
