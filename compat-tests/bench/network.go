package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// congestionControl is a kernel file. Each network namespace has its own. It names the default
// congestion control algorithm of TCP.
const congestionControl = "/proc/sys/net/ipv4/tcp_congestion_control"

// paced reports whether a congestion control algorithm spreads packets over time, at the speed
// that it estimates for the path. BBR does. Between two programs on one machine the estimate
// can be wrong by any factor. Timers and waits are then added for a while, and can double what
// a broker needs.
func paced(control string) bool { return strings.HasPrefix(control, "bbr") }

func congestionControlled() string {
	content, _ := os.ReadFile(congestionControl)
	return strings.TrimSpace(string(content))
}

// withoutPacing calls enterOwnNetwork if TCP is paced here.
func withoutPacing() error {
	if !paced(congestionControlled()) {
		return nil
	}
	return enterOwnNetwork()
}

// ownNetwork is in the environment of a process whose network namespace the benchmark has made.
const ownNetwork = "BENCH_IN_NEW_NETWORK=true"

func inOwnNetwork() bool { return slices.Contains(os.Environ(), ownNetwork) }

// enterOwnNetwork restarts this program in a new network namespace, unless it has done so before. The new
// namespace has only the loopback interface and uses Reno. enterOwnNetwork then does not return.
// It needs root. The error says why a restart was not possible.
func enterOwnNetwork() error {
	if inOwnNetwork() {
		return nil
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	failed := make(chan error)
	go func() {
		// Only this thread enters the new namespace, and with it the program that it executes. If
		// the execution fails, the thread ends with the goroutine. All other threads stay in the
		// old namespace.
		runtime.LockOSThread()
		failed <- func() error {
			if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
				return fmt.Errorf("a network of its own: %w", err)
			}
			if err := unpacedLoopback(); err != nil {
				return err
			}
			return syscall.Exec(program, os.Args, append(os.Environ(), ownNetwork))
		}()
	}()
	return <-failed
}

// unpacedLoopback configures a new network namespace.
func unpacedLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	loopback.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback); err != nil {
		return fmt.Errorf("the loopback interface: %w", err)
	}
	// Most machines use Cubic, but a new namespace may not offer it. On the loopback interface
	// no packets are lost, so Reno and Cubic behave alike.
	if err := os.WriteFile(congestionControl, []byte("reno"), 0); err != nil {
		return err
	}
	if control := congestionControlled(); control != "reno" {
		return errors.New("TCP goes on with " + control)
	}
	return nil
}
