package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// Backlog is a partition in which a consumer group has offsets left to read.
type Backlog struct {
	Position
	LogStart int64
	Lag      int64
	// Deleted is the number of offsets from Offset to LogStart. It is 0 if they are known to have had no record.
	Deleted   int64
	Retention *RetentionRisk // nil if it was not asked for, is unknown, or does not apply
}

// IsNearRetention reports whether retention is about to delete some of the offsets.
func (b *Backlog) IsNearRetention() bool { return b.oldRecords() > 0 || b.largeRecords() > 0 }

// oldRecords returns the number of unread offsets that are older than half of retention.ms.
func (b *Backlog) oldRecords() int64 {
	if b.Retention == nil {
		return 0
	}
	return min(b.Retention.Old, b.remaining())
}

// largeRecords returns the number of unread offsets if they take more than half of retention.bytes, and 0 otherwise.
func (b *Backlog) largeRecords() int64 {
	if b.Retention == nil || !b.Retention.isNearSize(b.Offset, b.LogStart, b.End) {
		return 0
	}
	return b.remaining()
}

// remaining returns the part of the lag that is still in the log.
func (b *Backlog) remaining() int64 { return min(b.Lag, b.End-b.LogStart) }

// GroupLosses collects the records that consumer groups have lost or may lose soon. All groups with the same cause in the same topic
// share one problem. The zero value is empty.
type GroupLosses struct {
	records map[lossCause]map[string]int64 // the number of records, by cause and group
	limits  map[string]*RetentionRisk      // by topic
	lostIn  map[string][]int32             // by topic: the partitions in which any group has lost records
}

// AddBacklog adds a partition of a group.
func (l *GroupLosses) AddBacklog(b *Backlog) {
	l.add(lossCause{recordsLost, b.Topic}, b.Group, b.Deleted)
	l.add(lossCause{nearTimeLimit, b.Topic}, b.Group, b.oldRecords())
	l.add(lossCause{nearSizeLimit, b.Topic}, b.Group, b.largeRecords())
	if b.Deleted > 0 {
		l.lostIn[b.Topic] = append(l.lostIn[b.Topic], b.Partition)
	}
	if b.IsNearRetention() {
		l.limits[b.Topic] = b.Retention
	}
}

// AddSkip adds the deleted records that a group has already moved past, as its coordinator reports them.
func (l *GroupLosses) AddSkip(s report.Skip) {
	l.add(lossCause{recordsSkipped, s.Topic}, s.Group, s.Records)
}

func (l *GroupLosses) add(c lossCause, group string, records int64) {
	if records <= 0 {
		return
	}
	if l.records == nil {
		l.records = map[lossCause]map[string]int64{}
		l.limits = map[string]*RetentionRisk{}
		l.lostIn = map[string][]int32{}
	}
	if l.records[c] == nil {
		l.records[c] = map[string]int64{}
	}
	l.records[c][group] += records
}

// Problems returns the losses before the warnings, each sorted by topic.
func (l *GroupLosses) Problems() (problems []Problem) {
	causes := slices.SortedFunc(maps.Keys(l.records), func(a, b lossCause) int {
		if a.kind != b.kind {
			return int(a.kind - b.kind)
		}
		return strings.Compare(a.topic, b.topic)
	})
	for _, c := range causes {
		problems = append(problems, l.problem(c))
	}
	return problems
}

// howToAccept says how to move the offsets that are below the start of the log. It must name their partitions, because a reset of the
// others would repeat or skip records.
func (l *GroupLosses) howToAccept(topic string, groups []string) string {
	if len(groups) > 1 {
		return "accept the loss with the command that `gracchus group describe GROUP` prints"
	}
	return fmt.Sprintf("accept the loss with `gracchus group reset-offsets %s --topic %s:%s --to-earliest --execute`",
		text.ShellWord(groups[0]), topic, text.Join(lists.Distinct(l.lostIn[topic]), ","))
}

func (l *GroupLosses) problem(c lossCause) Problem {
	records := l.records[c]
	groups := slices.Sorted(maps.Keys(records))
	most := int(slices.Max(slices.Collect(maps.Values(records))))
	who := "Group " + groups[0] + " has"
	amount := "up to " + number(most, "unread record", "unread records")
	p := Problem{Level: Warning, Check: CheckGroupLostRecords}
	if len(groups) > 1 {
		who = number(len(groups), "group has", "groups have")
		amount += " each"
		p = p.affecting(groups)
	}
	const countNote = "The count includes transaction markers and aborted records."
	switch c.kind {
	case recordsLost:
		p.What = fmt.Sprintf("%s lost %s of topic %s to retention or DeleteRecords. %s", who, amount, c.topic, countNote)
		p.Do = fmt.Sprintf("Start the consumers, which go on as auto.offset.reset says, or %s. "+
			"If nobody needs a group, run `gracchus group delete GROUP`.", l.howToAccept(c.topic, groups))
	case recordsSkipped:
		p.What = fmt.Sprintf("%s skipped %s of topic %s that retention or DeleteRecords had removed. %s", who, amount, c.topic, countNote)
		p.Do = "Send the missing records again, and raise the topic's retention. With auto.offset.reset=latest, the consumers have also " +
			"skipped records that are still there: read them with `gracchus group reset-offsets`. This warning ends a day after the last skip."
	default:
		what, raise := c.nearLimit(l.limits[c.topic])
		p.Check = CheckGroupNearRetention
		p.What = fmt.Sprintf("%s %s %s", who, amount, what)
		p.Do = "Start more consumers, run `gracchus group delete GROUP` if nobody needs a group, or " + raise
	}
	return p
}
