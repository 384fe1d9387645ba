package group

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// shareStep handles one request to a share group, under the group's lock. m has the group's members and assignments. It changes
// nothing if it returns an error.
type shareStep func(now time.Time, m *shareMembership, free freeMemory, fx *effects) error

// missingGroupRule says what a request does if its group does not exist: it either creates the group, or returns err.
type missingGroupRule struct {
	create bool
	err    error
}

var createIfMissing = missingGroupRule{create: true}

func failIfMissing(err error) missingGroupRule { return missingGroupRule{err: err} }

var (
	errSharesOff = apierror.New(kerr.UnsupportedVersion,
		"Share groups can be created only while all brokers of the cluster support them (share.version).")
	errShareDeleted = errors.New("the group was deleted during the request")
)

// runStep runs a step on a share group. It creates a missing group only if the cluster supports share groups.
func (s *Shares) runStep(id string, ifMissing missingGroupRule, step shareStep) error {
	c := s.coordinator
	if ifMissing.create && !c.settings.Env.enabled(feature.Share) {
		ifMissing = failIfMissing(errSharesOff)
	}
	// The group can be deleted between the look-up and the step. Try up to three times.
	for range 3 {
		e, err := c.groups.Get(id)
		if notFound := e == nil && err == nil; notFound {
			if !ifMissing.create {
				return ifMissing.err
			}
			e, err = c.groups.GetOrCreate(id)
		}
		if err != nil {
			return err
		}
		var fx effects
		g, now := e.Begin()
		err = g.runShareStep(now, ifMissing, step, &fx)
		e.End(&fx)
		if err != errShareDeleted {
			return err
		}
	}
	return errLoading // a retriable error
}

// runShareStep runs a step on the group's share membership. A group that has neither a membership nor offsets
// counts as missing.
func (g *group) runShareStep(now time.Time, ifMissing missingGroupRule, step shareStep, fx *effects) error {
	m, isShare := g.membership.(*shareMembership)
	_, hasNoType := g.membership.(noMembership)
	switch {
	case g.dead:
		return errShareDeleted
	case isShare:
		return step(now, m, g.freeMemory, fx)
	case !hasNoType: // for example a consumer group
		return errOtherKind(g.id, Share)
	case !g.offsets.empty(): // a share group cannot have committed offsets
		return errOtherKind(g.id, Share)
	case !ifMissing.create:
		return ifMissing.err
	}
	return g.becomeShareGroup(now, step, fx)
}

// becomeShareGroup runs the first step on a new share membership. The group gets that membership only if the step succeeds.
func (g *group) becomeShareGroup(now time.Time, step shareStep, fx *effects) error {
	// The log may still have records from the time when the group had another type. Their keys are g.leftovers, and the new
	// membership deletes them with tombstones in its first write.
	m := newShareMembership(g.id, g.limits.Env)
	for _, key := range g.leftovers {
		m.journal.add(key, nil)
	}
	// The step gets effects of its own, so that the tombstones can be dropped if it fails.
	var stepFx effects
	err := step(now, m, g.freeMemory-shareBytes, &stepFx) // the membership itself takes shareBytes
	fx.NoRoom = stepFx.NoRoom                             // a refusal for lack of memory is reported even if the step has failed
	if err != nil {
		g.endIfUnused(now, fx) // the group may have been created only for this step
		return err
	}
	g.membership = m
	g.leftovers = nil
	fx.Writes = append(fx.Writes, stepFx.Writes...)
	fx.Actions = append(fx.Actions, stepFx.Actions...)
	return nil
}
