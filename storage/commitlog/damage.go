package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// ErrDamaged is part of the error of an operation that has met damage. The error also wraps kerr.KafkaStorageError, so that clients
// try again. If no replica has the records, it wraps kerr.CorruptMessage instead.
var ErrDamaged = errors.New("the log is damaged")

// damageKind says what is wrong. The values are stored, so they must not change.
type damageKind string

const (
	// badBatches means that batches are changed or missing.
	badBatches damageKind = "batches"
	// contradiction means that the batches disagree with another file, and either may be right. Other replicas decide.
	contradiction damageKind = "contradiction"
	// badIndex means that an index does not match its batches.
	badIndex damageKind = "index"
)

// damage is a part of a segment that has failed a check. Its exported fields are stored; see damageFile.
type damage struct {
	Kind    damageKind `json:"kind"`
	Segment int64      `json:"segment"` // its base offset
	Suffix  string     `json:"suffix"`  // of the damaged file
	From    int64      `json:"from"`    // the first offset
	To      int64      `json:"to"`      // the offset after the last one
	Reason  string     `json:"reason"`
	Found   time.Time  `json:"found"`
	// LeftOut means that the state of the producers was built without these batches.
	LeftOut bool `json:"left_out,omitempty"`

	// isLacking means that a repair has found the offsets on no replica. The list always takes such damage, because an operator can
	// give up only what is listed.
	isLacking    bool
	unrepairable bool // no replica has the records intact
	detail       string
}

// indexDamage returns the damage of one of the segment's indexes.
func (s *segment) indexDamage(suffix, format string, args ...any) *damage {
	return &damage{Kind: badIndex, Segment: s.base, Suffix: suffix, From: s.base, To: s.base, Reason: fmt.Sprintf(format, args...)}
}

// missingEnd returns the damage of a segment whose file lacks the offsets [from, to) at its end.
func (s *segment) missingEnd(from, to int64) *damage {
	return &damage{Kind: badBatches, Segment: s.base, Suffix: logSuffix, From: from, To: to, Reason: "the file ends before these offsets"}
}

// touches reports whether two findings are about the same damage.
func (d *damage) touches(other *damage) bool {
	return d.Segment == other.Segment && d.Suffix == other.Suffix && d.From <= other.To && other.From <= d.To
}

// maxDamagePerSegment bounds the list. Further damage is not listed, but reads still refuse it, and the repair still finds it.
const maxDamagePerSegment = 16

// Damaged reports whether the log has damage that has not ended.
func (l *Log) Damaged() bool { return l.damage.Load() != nil }

// Damage describes that damage, in the order of the offsets.
func (l *Log) Damage() (all []replicastatus.Damage) {
	for _, d := range l.knownDamage() {
		all = append(all, l.describeDamage(d))
	}
	return all
}

func (c *core) knownDamage() []damage {
	if list := c.damage.Load(); list != nil {
		return *list
	}
	return nil
}

func (c *core) describeDamage(d damage) replicastatus.Damage {
	state := replicastatus.DamageFound
	if d.unrepairable {
		state = replicastatus.DamageUnrepairable
	}
	return replicastatus.Damage{
		Topic: c.status.partition.Topic, Partition: c.status.partition.Partition, File: c.dir.join(fileName(d.Segment, d.Suffix)),
		From: d.From, To: d.To, Reason: d.Reason, Found: d.Found, State: state, Detail: d.detail,
	}
}

// changeDamage replaces the list with what change makes of a copy. It takes no lock, so change may run more than once.
func (c *core) changeDamage(change func([]damage) []damage) {
	for {
		old := c.damage.Load()
		var list []damage
		if old != nil {
			list = slices.Clone(*old)
		}
		list = change(list)
		next := &list
		if len(list) == 0 {
			next = nil
		}
		if c.damage.CompareAndSwap(old, next) {
			return
		}
	}
}

// noteDamage adds a finding to the list, and reports it if it is new. It returns the error for the operation that has met it.
func (c *core) noteDamage(found *damage) error {
	d := *found
	if d.Found.IsZero() {
		d.Found = time.Now()
	}
	var isNew bool
	c.changeDamage(func(list []damage) []damage {
		isNew = false
		inSegment := 0
		for i := range list {
			known := &list[i]
			if known.touches(&d) {
				known.From = min(known.From, d.From)
				known.To = max(known.To, d.To)
				known.LeftOut = known.LeftOut || d.LeftOut
				d.unrepairable = known.unrepairable
				return list
			}
			if known.Segment == d.Segment {
				inSegment++
			}
		}
		if inSegment >= maxDamagePerSegment && !d.LeftOut && !d.isLacking {
			return list
		}
		isNew = true
		list = append(list, d)
		slices.SortFunc(list, func(a, b damage) int { return cmp.Or(cmp.Compare(a.Segment, b.Segment), cmp.Compare(a.From, b.From)) })
		return list
	})
	if isNew {
		c.status.onDamage(c.describeDamage(d))
	}
	return c.damageError(d)
}

func (c *core) damageError(d damage) error {
	var code error = kerr.KafkaStorageError
	if d.unrepairable {
		command := replicastatus.SkipCommand(c.status.partition.Topic, c.status.partition.Partition)
		code = fmt.Errorf("no replica is intact; see `%s`: %w", command, kerr.CorruptMessage)
	}
	return fmt.Errorf("%s: %w in %s at offset %d (%s): %w",
		c.status.partition, ErrDamaged, fileName(d.Segment, d.Suffix), d.From, d.Reason, code)
}

// checkKnownDamage returns an error if the list has damage at an offset. That saves a reader the search for the end of the damage.
func (c *core) checkKnownDamage(offset int64) error {
	for _, d := range c.knownDamage() {
		if d.From <= offset && offset < d.To {
			return c.damageError(d)
		}
	}
	return nil
}

// findLeftOut returns the first damage in the offsets [from, to) that the state of the producers lacks, or nil.
func (c *core) findLeftOut(from, to int64) *damage {
	for _, d := range c.knownDamage() {
		if d.LeftOut && d.From < to && from <= d.To {
			return &d
		}
	}
	return nil
}

// endDamage removes the damage for which hasEnded is true, and reports it with a state and a detail.
func (c *core) endDamage(hasEnded func(damage) bool, state replicastatus.DamageState, detail string) {
	var ended []damage
	c.changeDamage(func(list []damage) []damage {
		ended = nil
		return slices.DeleteFunc(list, func(d damage) bool {
			if !hasEnded(d) {
				return false
			}
			ended = append(ended, d)
			return true
		})
	})
	for _, d := range ended {
		c.reportEnded(d, state, detail)
	}
}

func (c *core) reportEnded(d damage, state replicastatus.DamageState, detail string) {
	report := c.describeDamage(d)
	report.State = state
	report.Detail = detail
	c.status.onDamage(report)
}

// reportRewritten reports a damaged file of the log that needs no other replica, and is replaced at once.
func (c *core) reportRewritten(name string, reason error, detail string) {
	c.status.onDamage(replicastatus.Damage{
		Topic: c.status.partition.Topic, Partition: c.status.partition.Partition, File: c.dir.join(name),
		Reason: reason.Error(), Found: time.Now(), State: replicastatus.DamageRepaired, Detail: detail,
	})
}

// forgetRemovedDamage ends the damage that is no longer a part of the log. The caller holds mu.
func (c *core) forgetRemovedDamage(detail string) error {
	if c.damage.Load() == nil {
		return nil
	}
	c.endDamage(func(d damage) bool {
		isCutOff := d.From < d.To && d.From >= c.offsets.end.Load()
		return isCutOff || !hasSegmentAt(c.segments.list(), d.Segment)
	}, replicastatus.DamageRemoved, detail)
	return c.saveDamage()
}
