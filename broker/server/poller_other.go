//go:build !linux

package server

import (
	"errors"
	"syscall"
)

// canPoll reports whether this system has a poller.
const canPoll = false

// poller does not exist on this system. Idle connections keep their readers.
type poller struct{}

func newPoller() (*poller, error) { return nil, errors.ErrUnsupported }

func (*poller) add(syscall.RawConn, uint64) error { return errors.ErrUnsupported }
func (*poller) remove(syscall.RawConn)            {}
func (*poller) run(func(number uint64))           {}
func (*poller) close()                            {}
