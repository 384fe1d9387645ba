// Package source reads the cluster from which a mirror copies. It never writes there. Package mirror defines the words of mirrors.
// "We" means this cluster.
package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/dialer"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Config says how to reach a source.
type Config struct {
	Dir, Mirror string // a folder, and the mirror's name; the file Dir/Mirror.properties has the addresses and the secrets
	ClusterID   string // the id that the source must have; if empty, any id but OwnID is accepted
	OwnID       string // the id of this cluster
	Dial        func(ctx context.Context, address string) (net.Conn, error)
}

// load reads the source's properties file. It is called for each new connection, so a change of the file needs no restart.
func (c Config) load() (*dialer.Config, error) {
	if err := mirrorconfig.CheckName(c.Mirror); err != nil {
		return nil, err
	}
	if c.Dir == "" {
		return nil, fmt.Errorf("the broker has no %s: set it to a folder with the file %s.properties, and restart the broker",
			mirrorconfig.SourcesDir, c.Mirror)
	}
	file := filepath.Join(c.Dir, c.Mirror+".properties")
	// Two mistakes get messages of their own. Other read errors are ignored here, because LoadFile reads the file again.
	switch content, err := os.ReadFile(file); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("the broker has no file %s: create it with the source's bootstrap.servers", file)
	case hasMisplacedSecret(content):
		return nil, fmt.Errorf("%s has a secret inside of another property: give each property its own line, without a backslash at its end, "+
			"and put the user into sasl.jaas.config", file)
	}
	cfg, err := dialer.LoadFile(file)
	if err != nil {
		return cfg, err
	}
	cfg.DialTCP = c.Dial
	return cfg, nil
}

var (
	// secretName matches the name of a property whose value is meant to be a secret, such as ssl.key.password.
	secretName = lazyregexp.New(`(?i)(password|secret|jaas\.config|keystore\.key)$`)
	// secretText matches a text that contains a secret. Examples are "password=x", "password x", "password: x", and the
	// address "user:x@host".
	secretText = lazyregexp.New(`(?i)(password|secret|jaas\.config|keystore\.key)[\s=]|(password|secret):\s|:[^/@]*@`)
)

// hasMisplacedSecret reports whether a secret appears in the value of a property that is not secret. That happens if lines of
// the file have run together, or an address contains a password. Error messages quote such values, and a mirror's errors go to
// the log and to clients, so the secret would leak.
func hasMisplacedSecret(content []byte) bool {
	values, _ := properties.Parse(content)
	for name, value := range values {
		if !secretName().MatchString(name) && secretText().MatchString(strings.TrimSpace(value)) {
			return true
		}
	}
	return false
}

// stopError is an error that carries a state, such as mirrorstatus.Denied. A mirrored partition that gets this error reports
// that state. After most other errors, it reports mirrorstatus.Retrying.
type stopError struct {
	state  mirrorstatus.State
	reason string
}

func (e *stopError) Error() string { return e.reason }

// Stop returns an error for which StateOf returns the given state.
func Stop(state mirrorstatus.State, format string, args ...any) error {
	return &stopError{state, fmt.Sprintf(format, args...)}
}

// StateOf returns the state that an error causes.
func StateOf(err error) mirrorstatus.State {
	if stop, ok := errors.AsType[*stopError](err); ok {
		return stop.state
	}
	if errors.Is(err, kerr.SaslAuthenticationFailed) {
		return mirrorstatus.Denied
	}
	return mirrorstatus.Retrying
}

// ErrorForCode returns the error for a code in a response, or nil.
func ErrorForCode(code int16) error {
	switch err := kerr.ErrorForCode(code); err {
	case nil:
		return nil
	case kerr.TopicAuthorizationFailed:
		return Stop(mirrorstatus.Denied, "the source refuses the mirror's user; allow it Read and DescribeConfigs on the topic")
	case kerr.ClusterAuthorizationFailed:
		return Stop(mirrorstatus.Denied, "the source refuses the mirror's user; allow it Describe on the cluster")
	case kerr.SecurityDisabled: // the response to DescribeAcls: the ACLs that the mirror should copy do not exist
		return Stop(mirrorstatus.SourceMissing, "the source has no authorizer; run gracchus mirror create without --acls")
	case kerr.GroupAuthorizationFailed:
		return Stop(mirrorstatus.Denied, "the source refuses the mirror's user; allow it Describe and DescribeConfigs on the group")
	default:
		return fmt.Errorf("the source responds with %w", err)
	}
}

// errNoResult is the error of an item that a response leaves out.
var errNoResult = errors.New("the source has not responded")

// missingResult returns the error for an item without a result: the error of its request, or else errNoResult.
func missingResult(requestErr error) error {
	if requestErr != nil {
		return requestErr
	}
	return errNoResult
}

// sendFunc is a function that sends a request to the source. It can split the request among several brokers. If only some brokers
// fail, it returns both a response and an error.
type sendFunc func(context.Context, kmsg.Request) (kmsg.Response, error)
