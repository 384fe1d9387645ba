package group

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// These are the plain errors of Kafka, without a text of ours: clients get them in normal
// operation.
var (
	errNotAvailable       error = kerr.CoordinatorNotAvailable
	errFenced             error = kerr.FencedInstanceID
	errIllegalGeneration  error = kerr.IllegalGeneration
	errInconsistent       error = kerr.InconsistentGroupProtocol
	errLoading            error = kerr.CoordinatorLoadInProgress
	errMemberIDRequired   error = kerr.MemberIDRequired
	errMetadataTooLarge   error = kerr.OffsetMetadataTooLarge
	errNotCoordinator     error = kerr.NotCoordinator
	errRebalancing        error = kerr.RebalanceInProgress
	errSizeReached        error = kerr.GroupMaxSizeReached
	errUnknownMember      error = kerr.UnknownMemberID
	errUnknownServerError error = kerr.UnknownServerError
)

// offsetCommitError translates an error of the log for a client that commits offsets, as
// Kafka does.
func offsetCommitError(err error) error {
	return coordinator.ClientError(err, kerr.InvalidCommitOffsetSize)
}

// membershipError translates an error of the log for members that wait until their group is stored, as
// Kafka does. timedOut is the error that their protocol has for a timeout.
func membershipError(err, timedOut error) error {
	err = coordinator.ClientError(err, errUnknownServerError)
	if errors.Is(err, kerr.RequestTimedOut) {
		return timedOut
	}
	return err
}
