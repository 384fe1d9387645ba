package mirrors

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file selects the existing topics that the command Follow turns into copies of a mirror's source cluster.

// candidates returns the selected topics that do not follow yet, each with the controller's verdict on whether it can.
// Candidate.Error is for a cause that can go away by itself. Candidate.Refusal needs the operator.
func (f *Follow) candidates(ctx context.Context, m *Mirror) (map[string]mirrorstatus.Candidate, error) {
	found, err := f.askForCandidates(ctx)
	if err != nil {
		return nil, err
	}
	// Add the mirror's topics that cannot follow now, because the source lacks them (the controller does not list those), or because
	// a switch or a drill is under way.
	for _, name := range m.Names(mirrorconfig.Promoted, mirrorconfig.Fenced) {
		if _, listed := found[name]; !listed {
			found[name] = mirrorstatus.Candidate{Refusal: "the source does not have it, or hides it from the mirror's user"}
		}
	}
	for _, name := range m.Names(mirrorconfig.Stopping) {
		found[name] = mirrorstatus.Candidate{Error: "a switch is under way"}
	}
	for _, name := range m.NamesIf(mirrorconfig.State.InDrill) {
		found[name] = mirrorstatus.Candidate{Refusal: "a drill is under way; gracchus mirror drill end " + m.Name + " ends it"}
	}
	pattern, err := mirrorconfig.ParsePattern(m.Settings[mirrorconfig.Topics])
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(found, func(name string, c mirrorstatus.Candidate) bool { return !f.selects(m, pattern, name, c) })
	return found, nil
}

// askForCandidates returns the controller's list. All brokers must reach the source, so an error of any broker fails the call.
func (f *Follow) askForCandidates(ctx context.Context) (found map[string]mirrorstatus.Candidate, _ error) {
	reports, controller, err := ask[mirrorstatus.Candidates](ctx, f.Client, mirrorstatus.CandidatesPrefix+f.Mirror)
	if err != nil {
		return nil, err
	}
	for _, r := range reports {
		if r.Report.Error != "" {
			r.Err = errors.New(r.Report.Error)
		}
		if r.Err != nil {
			return nil, fmt.Errorf("broker %d: %w", r.Broker, r.Err)
		}
		if r.Broker == controller {
			found = r.Report.Topics
		}
	}
	if found == nil {
		return nil, errNoController
	}
	return found, nil
}

// selects reports whether the command is about a candidate. mirrorPattern is the pattern by which the mirror finds new topics.
func (f *Follow) selects(m *Mirror, mirrorPattern mirrorconfig.Pattern, name string, c mirrorstatus.Candidate) bool {
	if f.Topics != nil {
		return f.Topics.MatchesTopic(name)
	}
	if mirrorPattern.MatchesTopic(name) || m.Has(name) {
		return true
	}
	// One more kind of topic is selected although no pattern matches it. Call the source A, and this cluster B:
	//
	//  1. The clients switch from A to B. That clears the pattern of B's mirror.
	//  2. The clients create the topic on B, so B's mirror has never had it.
	//  3. The clients switch back to A, with the topic. That switch fences the topic on B.
	//
	// The fence shows that the topic now lives on A, so B should follow it.
	patternIsCleared := m.Settings[mirrorconfig.Topics] == ""
	return patternIsCleared && c.Fenced && c.Refusal == ""
}
