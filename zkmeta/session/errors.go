package session

import (
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// Errors of the client. Errors of ZooKeeper are values of package zkproto, such as
// zkproto.ErrNoNode, wrapped in an *OpError.
var (
	// ErrExpired means that the session in which the operation had to run has expired. It is unknown whether the
	// operation was done.
	ErrExpired = errors.New("zookeeper session: expired")
	// ErrStopped means that the client was stopped.
	ErrStopped = errors.New("zookeeper session: stopped")
	// ErrAuthFailed means that ZooKeeper does not accept the credentials of this client.
	ErrAuthFailed = errors.New("zookeeper session: authentication failed")
	// ErrRolledBack means that an operation of a Multi was not done because another one
	// failed.
	ErrRolledBack = errors.New("zookeeper session: not done, since another operation of the multi failed")
	// ErrTooLarge matches a *TooLargeError.
	ErrTooLarge = errors.New("zookeeper session: request exceeds the packet limit")
)

// TooLargeError means that a request is above the packet limit of this client or of the server.
type TooLargeError struct {
	Size  int // estimated
	Limit int // this client's limit, or 0 if it was the server that refused the request: its limit is unknown
}

func (e *TooLargeError) Error() string {
	if e.Limit == 0 {
		return fmt.Sprintf("the request to ZooKeeper has about %d bytes, more than jute.maxbuffer of its servers allows (%d by default)",
			e.Size, zkproto.DefaultMaxFrame)
	}
	return fmt.Sprintf("the request to ZooKeeper has about %d bytes, and jute.maxbuffer allows %d", e.Size, e.Limit)
}

// Is makes the error match ErrTooLarge.
func (e *TooLargeError) Is(target error) bool { return target == ErrTooLarge }

// OpError contains the failed operation and the reason.
type OpError struct {
	Op     string // "get", "create", …
	Path   string // without the chroot; in a Multi, of the operation that failed
	Resent bool   // the request was sent again after a lost connection, so its first attempt may have succeeded
	Err    error
}

func (e *OpError) Error() string {
	resent := ""
	if e.Resent {
		resent = " (sent again after a lost connection)"
	}
	return fmt.Sprintf("%s %s: %v%s", e.Op, e.Path, e.Err, resent)
}

func (e *OpError) Unwrap() error { return e.Err }
