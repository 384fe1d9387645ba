package network_test

import (
	"errors"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
)

// TestWithoutPacing lets this program check for paced TCP and for the loopback interface. If
// TCP is paced, the program restarts without pacing.
func TestWithoutPacing(t *testing.T) {
	if isolate.Rerun(t) {
		return
	}
	before := network.CongestionControlled()
	if err := network.WithoutPacing(); err != nil {
		t.Skipf("TCP is paced, and no other can be had: %v", err)
	}
	// A second call has nothing to do, with or without a restart.
	if after := network.CongestionControlled(); network.Paced(after) || after != before || after == "" {
		t.Errorf("TCP uses %q, before the test %q", after, before)
	}
	f, err := floor.Start(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	if err := f.Write(1, 100); err != nil {
		t.Errorf("the loopback interface: %v", err)
	}
}

// A proxy could not delay the handshake.
func TestSlowLinkDelaysTCP(t *testing.T) {
	if err := unix.Access("/dev/net/tun", unix.W_OK); err != nil {
		t.Skip("this needs /dev/net/tun")
	}
	if rerunInNewNetwork(t) {
		return
	}
	network.StartSlowLink(t)
	listener, err := net.Listen("tcp", network.NearAddr+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	begin := time.Now()
	conn, err := net.DialTimeout("tcp", strings.Replace(listener.Addr().String(), network.NearAddr, network.FarAddr, 1), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if took := time.Since(begin); took < network.RoundTrip {
		t.Errorf("the handshake took %v, want at least %v", took, network.RoundTrip)
	}
}

// rerunInNewNetwork runs the test in a process with a new network namespace. In that process, it returns false.
func rerunInNewNetwork(t *testing.T) bool {
	t.Helper()
	if network.InOwnNamespace() {
		return false
	}
	benchtest.NeedNamespaces(t)
	return isolate.Rerun(t, func(cmd *exec.Cmd) {
		cmd.SysProcAttr = network.NewNamespace()
		cmd.Env = append(cmd.Env, network.OwnNamespace)
	})
}

func TestCutIsSilent(t *testing.T) {
	if rerunInNewNetwork(t) {
		return
	}
	hub := network.BridgeHost(t, 20)
	one, two := hub.Attach(1), hub.Attach(2)
	answers := func(from, to *network.Host, limit time.Duration) bool {
		var err error
		from.Inside(func() { _, err = net.DialTimeout("tcp", to.Addr()+":1", limit) })
		if failure, is := errors.AsType[net.Error](err); is && failure.Timeout() {
			return false
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("host %d connects to a closed port of host %d: %v", from.Number, to.Number, err)
		}
		return true
	}
	heal := one.Cut(two)
	if answers(one, two, 100*time.Millisecond) || answers(two, one, 100*time.Millisecond) {
		t.Error("a packet has passed the cut")
	}
	if !answers(hub, one, time.Minute) {
		t.Error("another link is cut too")
	}
	if heal(); !answers(one, two, time.Minute) {
		t.Error("the link has not healed")
	}
}

func TestMain(m *testing.M) { benchtest.Main(m) }
