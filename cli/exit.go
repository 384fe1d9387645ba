package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cli/client"
)

// The exit codes of the commands for clusters. Other commands have only exitFailed and exitUsage.
const (
	exitFailed      = 1
	exitUsage       = 2 // wrong arguments; nothing was sent
	exitNotFound    = 3 // the topic, group, record or broker does not exist
	exitExists      = 4
	exitDenied      = 5 // by an ACL, or because the authentication failed
	exitUnreachable = 6 // no broker responds
	// The other codes are no errors, but results of gracchus status and gracchus doctor.
	exitNotReady       = 10 // the broker does not serve clients
	exitUnsafe         = 11 // the broker should not stop now
	exitRestorePending = 12 // topics wait for a decision after a restore
	exitWarnings       = 10 // there are only warnings
	exitFailures       = 11 // somebody cannot produce or consume
)

// exitCodes is a part of the help texts.
const exitCodes = `Exit codes: 0 done, 1 failed, 2 wrong arguments, 3 not found, 4 exists already,
5 not allowed or authentication failed, 6 no broker responds.`

// exitError is an error that ends the program with its own code.
type exitError struct {
	code int
	err  error // nil if the command has printed everything
}

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

// exitWith gives an error an exit code.
func exitWith(code int, err error) error { return &exitError{code, err} }

// exitErrorf is like [fmt.Errorf], with an exit code.
func exitErrorf(code int, format string, args ...any) error {
	return exitWith(code, fmt.Errorf(format, args...))
}

// usageError returns an error about the arguments.
func usageError(format string, args ...any) error { return exitErrorf(exitUsage, format, args...) }

// withExitCode gives an error of a cluster its exit code.
func withExitCode(err error) error {
	if err == nil || errors.As(err, new(*exitError)) {
		return err
	}
	return exitWith(codeOf(err), err)
}

// codes has the errors of brokers with an exit code of their own.
var codes = map[*kerr.Error]int{
	kerr.UnknownTopicOrPartition: exitNotFound, kerr.UnknownTopicID: exitNotFound, kerr.GroupIDNotFound: exitNotFound, kerr.OffsetOutOfRange: exitNotFound,
	kerr.TransactionalIDNotFound:            exitNotFound,
	kerr.DelegationTokenAuthorizationFailed: exitDenied,
	kerr.DelegationTokenOwnerMismatch:       exitDenied,
	kerr.TopicAlreadyExists:                 exitExists,
	kerr.TopicAuthorizationFailed:           exitDenied,
	kerr.GroupAuthorizationFailed:           exitDenied,
	kerr.ClusterAuthorizationFailed:         exitDenied,
	kerr.TransactionalIDAuthorizationFailed: exitDenied,
	kerr.SaslAuthenticationFailed:           exitDenied,
	kerr.SecurityDisabled:                   exitFailed,
}

func codeOf(err error) int {
	var refused *kerr.Error
	if errors.As(err, &refused) {
		if code, ok := codes[refused]; ok {
			return code
		}
		return exitFailed
	}
	if errors.As(err, new(*client.ConnectError)) || errors.Is(err, context.DeadlineExceeded) {
		return exitUnreachable
	}
	return exitFailed
}

// Fail prints the error of a command on one line, and returns the program's exit code.
func Fail(out io.Writer, err error) int {
	err = markUnknownCommand(err)
	var own *exitError
	if !errors.As(err, &own) {
		own = &exitError{exitFailed, err}
	}
	if own.err != nil {
		fmt.Fprintln(out, "gracchus:", printable(plainMissingRequest(oneLine(err))))
	}
	return own.code
}

// oneLine returns the text of an error. errors.Join puts each error on its own line.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
