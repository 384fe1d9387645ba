// Package compare plans the work of a mirror. It compares descriptions of both clusters, and returns the changes for this one. It
// does no I/O. Package mirror defines the words of mirrors. "There" means the source.
//
// No change deletes a topic or a group, because a source silently leaves out what the mirror's user may not see.
package compare

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// Original is a topic of the source.
type Original struct {
	source.Topic
	Settings source.Settings
	Reserved bool // the brokers of either cluster write to a topic of this name
}

func (o Original) partitionCount() int { return len(o.Leaders) }

// LocalTopic is a topic of this cluster.
type LocalTopic struct {
	ID       protocol.TopicID
	Epochs   []int32           // the leader epochs by partition; empty while the topic is being created
	Settings map[string]string // only those that are set for the topic
	Deleting bool
}

// partitionCount returns 0 while the topic is being created.
func (t LocalTopic) partitionCount() int { return len(t.Epochs) }

// NewTopic is a topic to create.
type NewTopic struct {
	Name       string
	ID         protocol.TopicID // zero if the source has none
	Partitions int32
	Settings   map[string]string
}

// Plan has the changes of topics.
type Plan struct {
	Create      []NewTopic
	Expand      map[string]int32                  // the new partition count by topic
	Configure   map[string]map[string]string      // the settings to set, by topic
	RaiseEpochs map[protocol.TopicPartition]int32 // the new leader epochs; see planEpochs
	Problems    []mirrorstatus.Problem
	Follows     bool // at least one topic follows the mirror
}

// Topics compares the source's topics (there) with this cluster's (here), and returns the changes.
func Topics(m *mirrorconfig.Mirror, there map[string]Original, here map[string]LocalTopic) *Plan {
	p := &Plan{Expand: map[string]int32{}, Configure: map[string]map[string]string{}, RaiseEpochs: map[protocol.TopicPartition]int32{}}
	for _, name := range slices.Sorted(maps.Keys(there)) {
		original := there[name]
		own, exists := here[name]
		state := mirrorconfig.StateOf(own.Settings)
		switch mirror := own.Settings[mirrorconfig.TopicMirror]; {
		case mirror == m.Name && state == mirrorconfig.Following:
			p.Follows = true
			p.follow(m, name, original, own)
		case mirror == m.Name: // the copy has stopped following, and stays as it is
		case !m.Topics.MatchesTopic(name): // the mirror does not select this topic
		case original.Reserved:
			p.Report(name, source.Stop(mirrorstatus.Skipped, "the brokers keep this topic for themselves"))
		case original.Settings.Relay:
			p.Report(name, source.Stop(mirrorstatus.Skipped, "it is a relay topic; its timers and half messages are not copied"))
		case own.Deleting:
			p.Report(name, errors.New("a topic of this name is still being deleted here"))
		case exists && own.ID == original.ID && !own.ID.IsZero():
			p.Report(name, source.Stop(mirrorstatus.Conflict, "the topic exists here with the same id, and does not follow yet; "+
				"run gracchus mirror follow %s", m.Name))
		case exists && mirrorconfig.IsSystemName(name): // not a conflict, which would hold up a promotion
			p.Report(name, source.Stop(mirrorstatus.Skipped, "this cluster has its own topic of this name; to copy the source's, delete it"))
		case exists:
			p.Report(name, source.Stop(mirrorstatus.Conflict, "a topic of this name exists here, and stays as it is; "+
				"to copy the source's, delete it"))
		case original.Err != nil:
			p.Report(name, original.Err)
		case original.Settings.Err != nil:
			p.Report(name, original.Settings.Err)
		default:
			p.Create = append(p.Create, NewTopic{
				Name:       name,
				ID:         original.ID,
				Partitions: int32(original.partitionCount()),
				Settings:   settings(m, original),
			})
		}
	}
	return p
}

// Report adds a problem, unless err is nil. An error from source.Stop carries the state that the mirror's status shows.
func (p *Plan) Report(topic string, err error) {
	if err != nil {
		p.Problems = append(p.Problems, mirrorstatus.Problem{Topic: topic, State: source.StateOf(err), Reason: err.Error()})
	}
}

func (p *Plan) follow(m *mirrorconfig.Mirror, name string, original Original, own LocalTopic) {
	// Do nothing if the source's topic has an error, if the copy is still being created, or if the source has replaced the topic.
	if original.Err != nil || own.partitionCount() == 0 || !original.IsOriginalOf(own.ID) {
		return // the leaders of the topic's partitions report these problems
	}
	if original.partitionCount() > own.partitionCount() {
		p.Expand[name] = int32(original.partitionCount())
	}
	if err := p.planEpochs(name, original, own); err != nil {
		p.Report(name, err)
		return
	}
	p.planSettings(m, name, original, own)
}

// planEpochs keeps the leader epochs of this cluster far above the source's. Copied batches keep the source's epochs, so the epoch of
// a batch then shows whether it was copied or written here.
func (p *Plan) planEpochs(name string, original Original, own LocalTopic) error {
	for i := range min(own.partitionCount(), original.partitionCount()) {
		switch theirs := max(original.Leaders[i].Epoch, 0); {
		case theirs > math.MaxInt32/2:
			return source.Stop(mirrorstatus.Damaged, "the source's leader epoch %d leaves no room for those of this cluster", theirs)
		case theirs > mirrorconfig.LastCopiedEpoch(own.Epochs[i]): // it has come too close to count as copied
			p.RaiseEpochs[protocol.TopicPartition{Topic: name, Partition: int32(i)}] = theirs + mirrorconfig.EpochDistance
		}
	}
	return nil
}

// planSettings gives the copy the settings that it lacks.
func (p *Plan) planSettings(m *mirrorconfig.Mirror, name string, original Original, own LocalTopic) {
	if original.Settings.Err != nil {
		p.Report(name, fmt.Errorf("its settings do not follow: %w", original.Settings.Err))
		return
	}
	wanted := settings(m, original)
	isTiered := strings.EqualFold(own.Settings[remoteconfig.TopicEnable], "true")
	if isCompacted(wanted) && isTiered {
		p.Report(name, source.Stop(mirrorstatus.Conflict, "the source compacts the topic now, and a tiered copy cannot; "+
			"delete it to copy it again"))
		return
	}
	// wanted has most settings even at their default value, but has the size limit of records only if the source sets a
	// limit. If the source has removed its limit, the limit here must therefore be reset explicitly.
	if own.Settings[mirrorconfig.RecordLimitSetting] != "" && wanted[mirrorconfig.RecordLimitSetting] == "" {
		wanted[mirrorconfig.RecordLimitSetting] = mirrorconfig.NoRecordLimit
	}
	maps.DeleteFunc(wanted, func(name, value string) bool {
		present, set := own.Settings[name]
		return set && present == value
	})
	if len(wanted) > 0 {
		p.Configure[name] = wanted
	}
}

// settings returns the settings that the copy of a topic must have here.
func settings(m *mirrorconfig.Mirror, original Original) map[string]string {
	all := map[string]string{mirrorconfig.TopicMirror: m.Name, mirrorconfig.TopicState: string(mirrorconfig.Following)}
	maps.Copy(all, original.Settings.Values)
	raiseRetention(all, m.MinRetention)
	maps.Copy(all, m.Config) // the mirror's own topic settings override the source's
	if isCompacted(all) {    // such a topic cannot be tiered
		delete(all, remoteconfig.TopicEnable)
	}
	// local.retention.ms must not exceed retention.ms, and the same holds for the bytes. Lower the local limits if needed.
	for _, name := range mirrorconfig.RetentionSettings() {
		total, totalErr := strconv.ParseInt(all[name], 10, 64)
		local, localErr := strconv.ParseInt(all["local."+name], 10, 64)
		if totalErr != nil || localErr != nil {
			continue
		}
		if total >= 0 && (local > total || local == -1) { // −1 means no limit
			all["local."+name] = all[name]
		}
	}
	return all
}

// raiseRetention raises the limits in a topic's settings to the minimums. A negative limit means none.
func raiseRetention(settings map[string]string, minimums map[string]int64) {
	for name, minimum := range minimums {
		limit, err := strconv.ParseInt(settings[name], 10, 64)
		isLower := limit >= 0 && (minimum < 0 || limit < minimum)
		if err != nil || isLower {
			settings[name] = strconv.FormatInt(minimum, 10)
		}
	}
}

func isCompacted(settings map[string]string) bool {
	return strings.Contains(settings["cleanup.policy"], "compact")
}
