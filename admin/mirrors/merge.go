package mirrors

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file puts the description of a mirror together from the brokers' reports. In a round, each broker compares the groups that
// it coordinates, and the controller also compares the topics.

// merge builds the description of each mirror from the stored settings and the brokers' reports. The result is sorted by name.
func merge(stored *mirrorstatus.Stored, reports []admin.Reported[mirrorstatus.Broker]) (all []*Mirror) {
	defined := mirrorconfig.Parse(stored.Settings)
	for _, name := range slices.Sorted(maps.Keys(defined)) {
		m := &Mirror{
			Name:     name,
			Settings: settingsByKey(name, stored),
			ACLs:     aclCopyOf(name, stored, reports),
		}
		sourceEnds := m.addRounds(reports)
		for _, t := range stored.Topics {
			if t.Mirror == name {
				m.Topics = append(m.Topics, Topic{
					Name:       t.Name,
					State:      mirrorconfig.State(t.State),
					Partitions: partitionsOf(t, reports),
					SourceEnds: sourceEnds[t.Name],
					CopyEnds:   t.Ends,
					Differs:    len(t.Stopped) > 0, // the partitions whose copy has extra records, or lacks tombstones or markers
				})
			}
		}
		all = append(all, m)
	}
	return all
}

func settingsByKey(name string, stored *mirrorstatus.Stored) map[string]string {
	byKey := map[string]string{}
	// A mirror's settings are named gracchus.mirror.<name>.<key>. The setting OldProducerIDs belongs to the whole cluster, but its
	// name has the same form, so it would look like a setting of a mirror named "producer".
	for setting, value := range stored.Settings {
		key, hasPrefix := strings.CutPrefix(setting, mirrorconfig.Setting(name, ""))
		if hasPrefix && setting != mirrorconfig.OldProducerIDs {
			byKey[key] = value
		}
	}
	return byKey
}

// addRounds adds the results of each broker's last comparison with the source. It returns the source's log end offsets by
// topic.
func (m *Mirror) addRounds(reports []admin.Reported[mirrorstatus.Broker]) (sourceEnds map[string][]int64) {
	failed := byText{}
	failedGroups := byText{}
	checked := 0
	for _, r := range reports {
		round := r.Report.Rounds[m.Name]
		if r.Err != nil {
			round.Error = r.Err.Error()
		}
		failed.add(round.Error, r.Broker)
		failedGroups.add(round.GroupsError, r.Broker)
		wasControllerInRound := round.Controller
		isStillController := r.Report.Stored != nil // only the current controller reports the stored settings
		if wasControllerInRound && isStillController {
			m.Compared = round.Error == ""
			m.Problems = round.Problems
			sourceEnds = round.SourceEnds
		}
		m.Groups = append(m.Groups, round.Groups...)
		m.QueuesHidden = m.QueuesHidden || round.QueuesHidden
		// Each broker lists all groups of the source, but checks only those that it coordinates.
		m.GroupsListed = max(m.GroupsListed, round.GroupsListed)
		checked += round.GroupsChecked
	}
	slices.SortFunc(m.Groups, func(a, b mirrorstatus.Group) int { return cmp.Compare(a.Name, b.Name) })
	m.Errors = failed.list()
	m.GroupErrors = failedGroups.list()
	m.GroupsUnchecked = max(m.GroupsListed-checked, 0)
	return sourceEnds
}

// partitionsOf returns the status of each partition of a topic, from the leader with the highest epoch. A partition is
// Unknown if no leader has reported it in the epoch that the controller knows, or in a later one.
func partitionsOf(t mirrorstatus.Topic, reports []admin.Reported[mirrorstatus.Broker]) []mirrorstatus.Partition {
	list := make([]mirrorstatus.Partition, len(t.LeaderEpochs))
	for i, epoch := range t.LeaderEpochs {
		list[i] = mirrorstatus.Partition{
			Partition:   int32(i),
			LeaderEpoch: epoch,
			State:       mirrorstatus.Unknown,
			Start:       -1,
			End:         -1,
			SourceEnd:   -1,
			Reason:      "it has no leader here, or that broker does not report on mirrors; see gracchus doctor",
		}
	}
	for _, r := range reports {
		for _, p := range r.Report.Partitions[t.Name] {
			if p.Partition >= 0 && int(p.Partition) < len(list) && p.LeaderEpoch >= list[p.Partition].LeaderEpoch {
				p.Leader = r.Broker
				list[p.Partition] = p
			}
		}
	}
	// If the copying has ended, t.Ends has the offsets at which it did. Nothing above them counts as copied, whatever a leader reports.
	for i := range min(len(list), len(t.Ends)) {
		list[i].Copied = min(list[i].Copied, t.Ends[i])
	}
	return list
}

// byText groups brokers by a text, such as their error message.
type byText map[string][]int32

func (b byText) add(text string, broker int32) {
	if text != "" {
		b[text] = append(b[text], broker)
	}
}

func (b byText) list() (lines []string) {
	for text, brokers := range b {
		lines = append(lines, diagnose.BrokerNames(brokers)+": "+text)
	}
	slices.Sort(lines)
	return lines
}
