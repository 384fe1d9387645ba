package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Election elects the controller. The controller is the broker that has created the ephemeral node /controller. The node
// /controller_epoch counts the elections. The winner gets a Claim, with which [Fenced] makes its writes fail after the next election.
type Election struct{ tree }

// Controller reads the current controller. ok is false while there is none. w fires when
// that changes.
func (s *Election) Controller(ctx context.Context, w *session.Watch) (reg ControllerRegistration, ok bool, err error) {
	r, ok, err := s.getOrWatch(ctx, ControllerPath, w)
	if !ok || err != nil {
		return ControllerRegistration{}, false, err
	}
	reg, err = DecodeController(r.Data)
	return reg, err == nil, err
}

// CheckNoKRaft returns a *KRaftError if a KRaft controller has taken over the cluster. A malformed
// /controller is no error here; the election reports it.
func (s *Election) CheckNoKRaft(ctx context.Context) error {
	reg, _, err := s.Controller(ctx, nil)
	if reg.ByKRaft() {
		return &KRaftError{reg.BrokerID}
	}
	if _, malformed := errors.AsType[*MalformedError](err); malformed {
		return nil
	}
	return err
}

// Epoch reads the controller epoch, which counts the elections, and the version
// of its node. ok is false before the first election.
func (s *Election) Epoch(ctx context.Context) (epoch, zkVersion int32, ok bool, err error) {
	r, ok, err := s.getOrWatch(ctx, ControllerEpochPath, nil)
	if !ok || err != nil {
		return 0, 0, false, err
	}
	epoch, err = DecodeControllerEpoch(r.Data)
	return epoch, r.Stat.Version, err == nil, err
}

// Claim tries to become the controller in the given session. If there is a controller already, it returns at once with won false.
// To learn when that controller is gone, callers first set a watch with the method Controller.
//
// A broker that is not registered gets an error. The reason: brokers delete the registration of a controller that they cannot
// reach, and that controller must not win the next election.
//
// One multi creates /controller and increments the epoch, so each won election has its own epoch. If this session has /controller
// already, from an earlier call whose result was lost, Claim deletes it first, because the epoch of that election is unknown.
//
// If the connection is lost, the request is sent again, and the second attempt can fail because the first succeeded. Claim then
// reads both nodes: this broker has won if /controller belongs to this session, and the epoch is the one in the request.
func (s *Election) Claim(ctx context.Context, id session.ID, brokerID int32) (claim Claim, won bool, err error) {
	inSession := &Election{s.inSession(id)} // its operations fail if that session has ended
	for {
		before, err := inSession.prepareClaim(ctx, id)
		if err != nil {
			return Claim{}, false, fmt.Errorf("become the controller: %w", err)
		}
		if before.isTaken {
			return Claim{}, false, nil
		}
		claim = Claim{Session: id, BrokerID: brokerID, Epoch: before.epoch + 1}
		r, err := inSession.tryClaim(ctx, claim, before.epochZkVersion)
		switch {
		case err == nil:
			claim.EpochZkVersion = r.Multi[1].Stat.Version // the multi's second operation has written the epoch
			return claim, true, nil
		case errors.Is(err, session.ErrNodeExists) && !r.Resent: // another broker was faster
			return Claim{}, false, nil
		case errors.Is(err, session.ErrNodeExists), errors.Is(err, session.ErrBadVersion):
			// The outcome is unclear, because an earlier attempt may have won.
		default:
			return Claim{}, false, fmt.Errorf("become the controller: %w", err)
		}
		var hasController bool
		claim.EpochZkVersion, won, hasController, err = inSession.verifyClaim(ctx, claim)
		if err != nil {
			return claim, false, err
		}
		if hasController { // won says whether it is this broker
			return claim, won, nil
		}
		// There is no controller: another broker has won, and has resigned since. Try again.
	}
}

type electionState struct {
	isTaken        bool // another session has /controller; the other fields are then zero
	epoch          int32
	epochZkVersion int32
}

// prepareClaim reads the state. If this session has /controller, it deletes the node. If /controller_epoch is missing, it creates it.
// It reads both nodes in one request to spare ZooKeeper, because in an election all brokers do this at the same time.
func (s *Election) prepareClaim(ctx context.Context, id session.ID) (state electionState, err error) {
	results := s.getAll(ctx, []string{ControllerPath, ControllerEpochPath}, nil)
	controller := results[0]
	stored := results[1]
	switch {
	case errors.Is(controller.Err, session.ErrNoNode): // there is no controller
	case controller.Err != nil:
		return electionState{}, controller.Err
	case session.ID(controller.Stat.EphemeralOwner) != id:
		return electionState{isTaken: true}, nil
	default:
		_, err = s.doOne(ctx, session.Delete(ControllerPath, session.AnyVersion))
		if err != nil && !errors.Is(err, session.ErrNoNode) {
			return electionState{}, err
		}
	}
	if errors.Is(stored.Err, session.ErrNoNode) {
		_, err = s.doOne(ctx, session.Create(ControllerEpochPath, EncodeControllerEpoch(0), session.Persistent))
		if err != nil && !errors.Is(err, session.ErrNodeExists) {
			return electionState{}, err
		}
		return s.prepareClaim(ctx, id) // read again, because another broker may have created the node first
	}
	if stored.Err != nil {
		return electionState{}, stored.Err
	}
	state.epochZkVersion = stored.Stat.Version
	state.epoch, err = DecodeControllerEpoch(stored.Data)
	return state, err
}

// tryClaim sends the multi of an election. It fails if /controller exists, if the epoch's node no longer has zkVersion, or if the
// broker is not registered.
func (s *Election) tryClaim(ctx context.Context, claim Claim, zkVersion int32) (session.Result, error) {
	const noKRaft = -1
	data, err := ControllerRegistration{BrokerID: claim.BrokerID, TimestampMS: nowMS(), KRaftEpoch: noKRaft}.Encode()
	if err != nil {
		return session.Result{}, err
	}
	return s.doOne(ctx, session.Multi(
		session.Create(ControllerPath, data, session.Ephemeral),
		session.Set(ControllerEpochPath, EncodeControllerEpoch(claim.Epoch), zkVersion),
		session.Check(BrokerIDPath(claim.BrokerID), session.AnyVersion),
	))
}

// verifyClaim reads both nodes after an election whose result is unclear. won means that claim has won.
// zkVersion is the version of the epoch's node.
func (s *Election) verifyClaim(ctx context.Context, claim Claim) (zkVersion int32, won, hasController bool, err error) {
	controller, hasController, err := s.getOrWatch(ctx, ControllerPath, nil)
	if err != nil || !hasController {
		return 0, false, false, err
	}
	zkVersion, won, err = s.matchClaim(ctx, controller, claim)
	return zkVersion, won, hasController, err
}

// matchClaim reports whether the node /controller and the stored epoch are those of claim. zkVersion is that of the epoch's node.
func (s *Election) matchClaim(ctx context.Context, controller session.Result, claim Claim) (zkVersion int32, won bool, err error) {
	if session.ID(controller.Stat.EphemeralOwner) != claim.Session {
		return 0, false, nil
	}
	reg, err := DecodeController(controller.Data)
	if err != nil || reg.BrokerID != claim.BrokerID {
		return 0, false, err
	}
	epoch, zkVersion, _, err := s.Epoch(ctx)
	if err != nil {
		return zkVersion, false, err
	}
	return zkVersion, epoch == claim.Epoch, nil
}

// Resign deletes /controller, so that another broker can be elected at once. It
// returns ErrNotController if another broker has been elected already.
func (f *Fenced) Resign(ctx context.Context) error {
	if err := f.deleteAll(ctx, []string{ControllerPath}); err != nil {
		return fmt.Errorf("resign as controller: %w", err)
	}
	return nil
}
