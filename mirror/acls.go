package mirror

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/mirror/internal/compare"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file copies the source's ACLs. The differences between both clusters are applied in up to four steps: add DENY entries, add
// ALLOW entries, remove ALLOW entries, remove DENY entries. In that order a client only ever has rights that the old or the new ACLs
// give it. The copying must end at a switch.

// aclStepPause lets the other brokers apply one step before the next begins. Brokers learn of literal and prefixed ACLs
// through separate notifications, which may arrive in any order.
const aclStepPause = time.Second

// aclSync makes the ACLs of this cluster equal to those of the source. Only the broker that is the controller changes them.
type aclSync struct {
	cfg    *Config
	client *source.Client
	logger *slog.Logger
	logged string // the last message of logMode
}

// logMode logs whether the ACLs of a mirror's source are copied, once at first and then at each change.
func (s *aclSync) logMode(m *mirrorconfig.Mirror) {
	message := "the mirror copies no ACLs"
	level := slog.LevelInfo
	switch {
	case m.ACLs:
		message = "the mirror copies the ACLs of its source"
	case mirrorconfig.ACLMirror(s.cfg.Topics.Mirrors.All(), m.ClusterID) != "":
		message = "another mirror copies the ACLs of this source"
	case m.ACLsPaused:
		message = "the mirror copies no ACLs, because a switch has paused that; gracchus mirror follow ends the pause"
		level = slog.LevelWarn
	}
	if message != s.logged {
		s.logger.Log(context.Background(), level, message)
		s.logged = message
	}
}

// runRound compares the ACLs of both clusters once, applies the differences, and returns the resulting status. isRequested is true
// if a command has requested the comparison.
func (s *aclSync) runRound(ctx context.Context, metadata *source.Metadata, isRequested bool) mirrorstatus.ACLs {
	plan, err := s.plan(ctx, metadata, isRequested)
	if err == nil {
		err = s.apply(ctx, plan)
	}
	if err == nil {
		err = plan.Err // says why the ACLs are not equal even after all steps
	}
	if err != nil {
		return mirrorstatus.ACLs{State: source.StateOf(err), Reason: err.Error()}
	}
	return mirrorstatus.ACLs{State: mirrorstatus.Following}
}

// plan compares both clusters. If the plan has changes, or isRequested is true, plan also checks that all brokers of the source
// have the same ACLs. Copying from a broker that lags could bring back a revoked permission.
func (s *aclSync) plan(ctx context.Context, metadata *source.Metadata, isRequested bool) (*compare.ACLPlan, error) {
	if s.cfg.ACLs == nil {
		// source.Stop makes an error that the mirror's status shows as the given state.
		return nil, source.Stop(mirrorstatus.Conflict, "%v", mirrorconfig.ErrNoAuthorizer)
	}
	there, err := s.client.ACLs(ctx)
	if err != nil {
		return nil, err
	}
	copyable, err := s.withoutIgnoredNetworks(ctx, metadata, there)
	if err != nil {
		return nil, err
	}
	plan := compare.ACLs(copyable, s.cfg.ACLs.Snapshot())
	if isRequested || len(plan.Steps()) > 0 {
		err = s.client.ConfirmACLs(ctx, metadata, there)
	}
	return plan, err
}

// withoutIgnoredNetworks marks the source's ACLs whose host is a whole network as unusable, unless all brokers of both clusters enforce
// them.
func (s *aclSync) withoutIgnoredNetworks(ctx context.Context, metadata *source.Metadata, there source.ACLs) (source.ACLs, error) {
	if !there.HasNetworks() {
		return there, nil
	}
	if s.cfg.Features().Levels[feature.ACL] < 1 {
		return there.WithoutNetworks("this cluster"), nil
	}
	enforces, err := s.client.EnforcesNetworks(ctx, metadata)
	if err != nil || enforces {
		return there, err
	}
	return there.WithoutNetworks("the source"), nil
}

// apply takes the steps of a plan, until one fails. It calls checkWanted before the first step, and pauses before each later one.
func (s *aclSync) apply(ctx context.Context, plan *compare.ACLPlan) (err error) {
	for i, step := range plan.Steps() {
		if i == 0 {
			err = s.checkWanted(ctx)
		} else {
			err = async.Sleep(ctx, aclStepPause)
		}
		if err != nil {
			return err
		}
		if _, active := s.cfg.Controller.Active(); !active {
			return errors.New("the controller has changed")
		}
		if err := s.applyStep(ctx, plan, step); err != nil {
			return err
		}
	}
	return nil
}

// checkWanted returns an error if the mirror must not copy ACLs any more, because a switch has begun. A switch may stop the source's
// producers with an ACL, which would stop the producers here too if it were copied. The check is made after the source's ACLs were
// read. If no switch has begun by then, that ACL cannot be among them.
func (s *aclSync) checkWanted(ctx context.Context) error {
	if err := s.cfg.ZooKeeper.Configs.Sync(ctx); err != nil { // so that the next read is not stale
		return err
	}
	settings, err := s.cfg.storedSettings(ctx)
	if err != nil {
		return err
	}
	mirrors := mirrorconfig.Parse(settings)
	copyingMirror := mirrorconfig.ACLMirror(mirrors, s.client.ClusterID)
	if copyingMirror != s.client.Mirror {
		return errors.New("the mirror does not copy them any more")
	}
	// A client can promote a topic without turning the copying of ACLs off, so check the topics as well.
	return s.cfg.Topics.Mirrors.CheckNotSwitched(ctx, mirrors, s.client.ClusterID)
}

// applyStep creates or removes the ACLs of one step, and logs each change. It returns the last error.
func (s *aclSync) applyStep(ctx context.Context, plan *compare.ACLPlan, step compare.ACLStep) (failed error) {
	change, message := s.cfg.ACLs.Create, "added an ACL of the source"
	if step.Remove {
		change = s.cfg.ACLs.Remove
		message = "removed an ACL that the source does not have"
	}
	for i, err := range change(ctx, step.ACLs) {
		text := step.ACLs[i].String()
		switch {
		case err != nil:
			failed = source.Stop(mirrorstatus.Conflict, "cannot change %s: %v", text, err)
		case plan.Restricting[step.ACLs[i]]:
			s.logger.Warn(message+"; it may also restrict brokers and operators that are not in super.users", "acl", text)
		default:
			s.logger.Info(message, "acl", text)
		}
	}
	return failed
}

// PreviewACLs returns what copying the ACLs would change now. The mirror need not exist.
func (m *Manager) PreviewACLs(ctx context.Context, mirror string) (p mirrorstatus.ACLPreview) {
	const unknownClusterID = ""
	s := aclSync{cfg: m.cfg, client: &source.Client{Config: m.cfg.source(mirror, unknownClusterID)}}
	defer s.client.Close()
	plan, err := s.planPreview(ctx)
	if err != nil {
		return mirrorstatus.ACLPreview{Error: err.Error()}
	}
	// The preview lists only the risky changes: removals, and additions that may restrict brokers and operators.
	for _, step := range plan.Steps() {
		for _, b := range step.ACLs {
			if step.Remove {
				p.Removed = append(p.Removed, b.String())
				continue
			}
			if plan.Restricting[b] {
				p.Restricting = append(p.Restricting, b.String())
			}
			p.AddsFence = p.AddsFence || b == acl.DenyAllWrites(b.Name) // such an ACL closes a topic for producers
		}
	}
	slices.Sort(p.Removed)
	slices.Sort(p.Restricting)
	p.Error = errorText(plan.Err)
	return p
}

func (s *aclSync) planPreview(ctx context.Context) (*compare.ACLPlan, error) {
	metadata, err := s.client.Metadata(ctx, []string{}) // only the brokers, and no topics
	if err != nil {
		return nil, err
	}
	if s.client.CopiesOurACLs(ctx) {
		return nil, errors.New("the source copies the ACLs of this cluster, so both would undo each other's changes; leave out --acls")
	}
	const isRequested = true
	return s.plan(ctx, metadata, isRequested)
}
