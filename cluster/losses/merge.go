package losses

import (
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

const (
	// reportsPerSubject is how many reports a subject keeps. The first of them stands for all older ones.
	reportsPerSubject = 8
	// maxTextBytes limits each text of a report. A transactional id can have 32 KiB.
	maxTextBytes = 1000
)

type subject struct {
	kind            replicastatus.LossKind
	topic           string
	partition       int32
	transactionalID string
}

func subjectOf(l replicastatus.Loss) subject {
	return subject{kind: l.Kind, topic: l.Topic, partition: l.Partition, transactionalID: l.TransactionalID}
}

func (s subject) page() int {
	name := s.topic + "/" + strconv.Itoa(int(s.partition)) + "/" + s.transactionalID
	return int(crc32.ChecksumIEEE([]byte(name)) % zkmeta.LossPages)
}

// normalize returns a report as it will be read back, so that a repeated one equals it.
func normalize(l replicastatus.Loss, now time.Time) replicastatus.Loss {
	if l.Time.IsZero() {
		l.Time = now
	}
	l.Time = l.Time.UTC().Truncate(time.Millisecond)
	l.TransactionalID = shorten(l.TransactionalID)
	l.Detail = shorten(l.Detail)
	return l
}

func shorten(text string) string {
	if len(text) > maxTextBytes {
		text = text[:maxTextBytes] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}

// add adds reports to those of a page. A repeated report updates the stored one. If a subject gets too many, its oldest two are merged.
func add(stored, added []replicastatus.Loss) []replicastatus.Loss {
	positions := map[subject][]int{} // in stored, the oldest first
	for i, l := range stored {
		positions[subjectOf(l)] = append(positions[subjectOf(l)], i)
	}
	mergedAway := map[int]bool{}
	for _, l := range added {
		own := positions[subjectOf(l)]
		if at := slices.IndexFunc(own, func(i int) bool { return repeats(l, stored[i]) }); at >= 0 {
			first := &stored[own[at]]
			first.To = max(first.To, l.To) // a second election may know more
			first.Committed = max(first.Committed, l.Committed)
			first.Proven = first.Proven || l.Proven
			continue
		}
		own = append(own, len(stored))
		stored = append(stored, l)
		if len(own) > reportsPerSubject {
			stored[own[1]] = merge(stored[own[0]], stored[own[1]])
			mergedAway[own[0]] = true
			own = own[1:]
		}
		positions[subjectOf(l)] = own
	}
	kept := stored[:0]
	for i, l := range stored {
		if !mergedAway[i] {
			kept = append(kept, l)
		}
	}
	return kept
}

// repeats reports whether l is the same loss as a stored one of its subject.
func repeats(l, stored replicastatus.Loss) bool {
	if l.Detail != stored.Detail { // for example, two relay topics have the same target
		return false
	}
	if (l.Cause == replicastatus.DamagedLog) != (stored.Cause == replicastatus.DamagedLog) { // skipped damage and a gap at the same offset are two losses
		return false
	}
	return stored.Merged.Count == 0 && l.From == stored.From && l.TopicID == stored.TopicID && l.ProducerID == stored.ProducerID
}

// merge returns one report that stands for two. Its offsets enclose those of both.
func merge(older, newer replicastatus.Loss) replicastatus.Loss {
	olderCount, olderCertain := older.Count()
	newerCount, newerCertain := newer.Count()
	merged := newer
	merged.Merged = replicastatus.Merged{Count: olderCount + newerCount, Certain: olderCertain + newerCertain, Since: older.Time}
	if older.Merged.Count > 0 {
		merged.Merged.Since = older.Merged.Since
	}
	merged.From = min(older.From, newer.From)
	merged.To = max(older.To, newer.To)
	merged.Committed = merged.From
	merged.Proven = merged.Merged.Certain > 0
	if older.Cause != newer.Cause {
		merged.Cause = ""
	}
	return merged
}

// makeRoom merges the oldest quarter of a full page into one report without a subject.
func makeRoom(stored []replicastatus.Loss) []replicastatus.Loss {
	last := max(len(stored)/4, 1)
	merged := stored[0]
	for _, l := range stored[1:min(last+1, len(stored))] {
		merged = merge(merged, l)
	}
	rest := replicastatus.Loss{
		Kind:      replicastatus.LostOther,
		Partition: -1,
		Cause:     merged.Cause,
		Time:      merged.Time,
		Detail:    "There was no room for the details of these reports.",
		Proven:    merged.Certain(),
		Merged:    merged.Merged,
	}
	return append([]replicastatus.Loss{rest}, stored[min(last+1, len(stored)):]...)
}
