// Package network builds the networks of scenarios: a namespace without TCP pacing, hosts whose links can be cut, a slow link, and
// a link that counts bytes.
package network

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// OwnNamespace is in the environment of a process whose network namespace the benchmark has made.
const OwnNamespace = "BENCH_IN_NEW_NETWORK=true"

func InOwnNamespace() bool { return slices.Contains(os.Environ(), OwnNamespace) }

// EnterOwnNamespace restarts this program in a new network namespace, unless it has done so before. The new
// namespace has only the loopback interface and uses Reno. EnterOwnNamespace then does not return.
// It needs root. The error says why a restart was not possible.
func EnterOwnNamespace() error {
	if InOwnNamespace() {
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
			return syscall.Exec(program, os.Args, append(os.Environ(), OwnNamespace))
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
	if control := CongestionControlled(); control != "reno" {
		return errors.New("TCP goes on with " + control)
	}
	return nil
}

// NewNamespace returns the attributes of a process that is root in a new network namespace.
func NewNamespace() *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Getuid() != 0 {
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	return a
}
