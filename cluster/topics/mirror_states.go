package topics

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
)

// This file decides what a client may change in the settings of a mirror's topic.

// asClient returns an edit that leaves the settings of a mirror alone, except for a change of the state. If it replaces all
// settings, those stay.
func (m *Manager) asClient(ctx context.Context, topic string, replaces bool, edit func(map[string]string) error) func(map[string]string) error {
	return func(after map[string]string) error {
		before := maps.Clone(after)
		if err := edit(after); err != nil {
			return err
		}
		state, mirror := before[mirrorconfig.TopicState], before[mirrorconfig.TopicMirror]
		var step map[string]string
		if !replaces {
			step = stateChange(before, after)
		}
		for _, name := range m.settingsOfMirror(mirror, state) {
			old, had := before[name]
			next, changes := step[name]
			switch value, has := after[name]; {
			case changes && next == "":
				delete(after, name)
			case changes:
				after[name] = next
			case replaces && had && !has:
				after[name] = old
			case value == old && has == had:
			case mirrorconfig.IsTopicSetting(name):
				return errMirrorSetting(name)
			default:
				return apierror.New(kerr.PolicyViolation, "The topic '%s' gets %s from the mirror '%s'. "+
					"Change it at the source, or with --config of gracchus mirror create.", topic, name, mirror)
			}
		}
		if after[mirrorconfig.TopicState] == state {
			return nil
		}
		return m.checkState(ctx, topic, after)
	}
}

// settingsOfMirror returns the settings of a topic that its mirror decides.
func (m *Manager) settingsOfMirror(mirror, state string) []string {
	names := append(mirrorconfig.Notes(), mirrorconfig.TopicMirror, mirrorconfig.TopicState)
	if !mirrorconfig.IsCopy(state) {
		return names
	}
	if definition := m.Mirrors()[mirror]; definition != nil {
		names = slices.AppendSeq(names, maps.Keys(definition.Config))
	}
	return slices.Concat(names, mirrorconfig.CopiedSettings(), []string{relayconfig.Enable})
}

// stateChange returns the settings that change when a client asks for another state, or takes a topic out of its mirror. An
// empty value deletes one. It returns none for a change that is not allowed.
func stateChange(before, asked map[string]string) map[string]string {
	const state, mirror, forks = mirrorconfig.TopicState, mirrorconfig.TopicMirror, mirrorconfig.TopicForks
	step := map[string]string{}
	from, to := before[state], asked[state]
	if !mirrorconfig.IsCopy(from) && before[mirror] != "" && asked[mirror] == "" {
		step = map[string]string{mirror: "", mirrorconfig.TopicCreated: "", mirrorconfig.TopicStopped: "", mirrorconfig.TopicEnds: ""}
	}
	switch {
	case from == to:
	case to == mirrorconfig.Stopping && from == mirrorconfig.Promoted: // a command repeats the switch
		step[state] = from
	case to == mirrorconfig.Stopping && (from == mirrorconfig.Following || from == mirrorconfig.Discarding):
		step[state], step[forks] = to, ""
	case to == mirrorconfig.Discarding && from == mirrorconfig.Following:
		step[state], step[forks] = to, asked[forks]
	case to == mirrorconfig.Following && from == mirrorconfig.Discarding && asked[forks] == "": // the command has seen the cut
		step[state], step[forks], step[mirrorconfig.TopicStopped] = to, "", stoppedAfterCut(before)
	case mirrorconfig.IsCopy(from):
	case to == mirrorconfig.Following:
		step[state], step[mirror] = to, asked[mirror]
		step[mirrorconfig.TopicCreated], step[mirrorconfig.TopicEnds], step[mirrorconfig.TopicUnfenced] = "", "", ""
	case to == mirrorconfig.Fenced:
		step[state], step[mirrorconfig.TopicUnfenced] = to, from
	case to == "": // it removes a fence, or prepares a promoted topic for a return to Kafka
		step[state], step[mirrorconfig.TopicUnfenced] = before[mirrorconfig.TopicUnfenced], ""
	}
	return step
}

// stoppedAfterCut returns mirrorconfig.TopicStopped without the partitions that have a fork.
func stoppedAfterCut(settings map[string]string) string {
	forks, _ := mirrorconfig.ParseForks(settings[mirrorconfig.TopicForks]) // see checkState
	settings, cut := maps.Clone(settings), map[int32]string{}
	for partition := range forks {
		cut[partition] = ""
	}
	mirrorconfig.SetStopped(settings, cut)
	return settings[mirrorconfig.TopicStopped]
}

// checkState checks a topic that gets another state.
func (m *Manager) checkState(ctx context.Context, topic string, settings map[string]string) error {
	refuse := func(format string, args ...any) error { return apierror.New(kerr.InvalidConfig, format, args...) }
	switch state := settings[mirrorconfig.TopicState]; {
	case state == "", state == mirrorconfig.Stopping, state == mirrorconfig.Promoted:
		return nil
	case strings.HasPrefix(topic, "__") || relayconfig.Enabled(settings):
		return refuse("Mirrors leave out relay topics, and names that begin with __.")
	case state == mirrorconfig.Following && m.Mirrors()[settings[mirrorconfig.TopicMirror]] == nil:
		return errMirrorSetting(mirrorconfig.TopicState)
	case state == mirrorconfig.Discarding:
		forks, err := mirrorconfig.ParseForks(settings[mirrorconfig.TopicForks])
		if err != nil {
			return refuse("%v. Use gracchus mirror follow --discard.", err)
		}
		stopped := mirrorconfig.Stopped(settings)
		for partition := range forks {
			if stopped[partition] != string(mirrorstatus.Diverged) {
				return refuse("The partition %d is not diverged, so it has nothing to discard.", partition)
			}
		}
	}
	return m.checkFeature(ctx, feature.Mirror, 2, refuse)
}

func errMirrorSetting(name string) error {
	return apierror.New(kerr.InvalidConfig, "Only a mirror sets %s. Use gracchus mirror create, follow, promote or failover.", name)
}
