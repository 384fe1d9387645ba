package mirror

import (
	"cmp"
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
)

// Copied offsets do not expire here until the mirror "forgets" them. This file does that for the groups that the source no longer
// has.

// absenceTime is how long a group must be missing from the source's list before its offsets may expire here. A group can be
// missing for a while because the source is starting, or because the mirror's user lacks a permission.
const absenceTime = time.Hour

// absences maps the name of a copied group to the time since which the source has not listed it.
type absences map[string]time.Time

// forgetAbsent lets the offsets of the groups that the source has deleted expire here. Otherwise this cluster would keep every
// group that the source has ever had. The caller must pass only a list that the source returned without an error.
func (s *groupSync) forgetAbsent(ctx context.Context, listed []source.Group) (err error) {
	present := map[string]bool{}
	for _, g := range listed {
		present[g.Name] = true
	}
	isStillCopied := func(topic string) bool { return s.topics.state(topic) == mirrorconfig.Following }
	now := time.Now()
	absent := absences{} // replaces s.absent, so that the time starts again for a group that has come back
	for _, g := range s.groupsWithCopies {
		if present[g.name] || len(listed) == 0 { // an empty list proves nothing, because a user without rights sees no group at all
			continue
		}
		absent[g.name] = cmp.Or(s.absent[g.name], now)
		if now.Sub(absent[g.name]) >= absenceTime {
			noMirror := func(string) bool { return false }
			forgetErr := g.forget(ctx, isStillCopied, noMirror)
			if err == nil {
				err = forgetErr
			}
		}
	}
	s.absent = absent
	return err
}
