package logincheck

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// attempt logs in at another broker's listener, and checks whether this broker is accepted as a broker there. It changes
// nothing, and returns nil if it finds no fault.
//
// After the login it sends a probe, which is a special ApiVersions request. If the receiver takes the sender for a broker, it
// gives a special response. Otherwise it answers as to an ordinary ApiVersions request. In that case a second request finds out
// whether the sender lacks the right ClusterAction.
func (c *Checker) attempt(ctx context.Context, t target) error {
	ctx, cancel := context.WithTimeout(ctx, attemptLimit)
	defer cancel()
	conn, err := c.cfg.Dial(ctx, t.endpoint)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	send := authn.RoundTripOn(conn, protocol.ProbeClientID)
	takenForBroker, err := sendProbe(send)
	if err != nil {
		return err
	}
	if takenForBroker {
		return nil
	}
	if !t.knowsProbes {
		return nil // such a receiver, for example Kafka, gives everybody the ordinary response, so that is no sign of a fault
	}
	return askForClusterAction(send)
}

// sendProbe sends a probe, and reports whether it has got the special response for brokers. With TLS 1.3, a refused certificate
// shows only after the handshake, so it also causes an error here.
func sendProbe(send authn.RoundTrip) (takenForBroker bool, err error) {
	req := peer.NewProbeRequest(nil)
	resp, err := send(req)
	if err != nil {
		return false, err
	}
	return len(resp.(*kmsg.ApiVersionsResponse).ApiKeys) == 0, nil // only the ordinary response lists the supported requests
}

// askForClusterAction sends a request that needs ClusterAction. The request names a broker that does not exist, so it always fails
// and has no effect. It counts as an error in the receiver's metrics, which is why the probe is tried first.
func askForClusterAction(send authn.RoundTrip) error {
	resp, err := send(&kmsg.AllocateProducerIDsRequest{BrokerID: -1, BrokerEpoch: -1})
	if err != nil {
		return err
	}
	if resp.(*kmsg.AllocateProducerIDsResponse).ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return kerr.ClusterAuthorizationFailed
	}
	return nil // any other error code comes after the check of the right, so this broker has the right
}

// isNetworkError reports whether the other broker was unreachable or silent. Such an error says nothing about the login.
func isNetworkError(err error) bool {
	if errors.As(err, new(*peer.ConnectError)) {
		return true
	}
	causes := []error{
		context.DeadlineExceeded, os.ErrDeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe, net.ErrClosed,
		syscall.ECONNRESET, syscall.ECONNABORTED, syscall.EPIPE, syscall.ETIMEDOUT,
	}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// describe finds the cause of an attempt's error.
func (c *Checker) describe(t target, err error) diagnose.FailedLogin {
	l := diagnose.FailedLogin{From: c.cfg.BrokerID, To: t.broker, Listener: t.listener}
	if strings.HasPrefix(t.endpoint.SecurityProtocol, "SASL_") {
		l.Mechanism = c.cfg.Settings.InterBrokerMechanism
	}
	network, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		l.Cause = diagnose.NoClusterAction
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, sasl.ErrInvalidCredentials):
		l.Cause = diagnose.WrongCredentials // the other broker's message may quote the user name
	case network != nil && network.Op == "remote error": // an alert of TLS
		l.Cause = diagnose.RefusedCertificate
		l.Detail = network.Error()
	case errors.As(err, new(*listener.TLSError)):
		l.Cause = diagnose.UntrustedCertificate
		l.Detail = err.Error()
	case l.Mechanism != "":
		l.Cause = diagnose.FailedSASL
		l.Detail = err.Error()
	default:
		l.Detail = err.Error()
	}
	return l
}
