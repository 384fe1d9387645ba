package mirror

import (
	"cmp"
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
)

// absenceTime is how long the source must leave out a group before its offsets may expire here. A source that starts, or a
// missing right, can hide a group for a while.
const absenceTime = time.Hour

// absences has the time since which the source has not listed a group that this broker has copied.
type absences map[string]time.Time

// forgetAbsent lets the retention begin for the groups that the source has deleted. Otherwise a standby would keep every
// group that the source has ever had. listed must be complete, as far as the source says.
func (f *groupSync) forgetAbsent(ctx context.Context, listed []source.Group) (err error) {
	present := map[string]bool{}
	for _, g := range listed {
		present[g.Name] = true
	}
	follows := func(topic string) bool { return f.topics.state(topic) == mirrorconfig.Following }
	now, absent := time.Now(), absences{}
	for _, g := range f.copied {
		if present[g.name] || len(listed) == 0 { // a user without rights sees no group at all
			continue
		}
		absent[g.name] = cmp.Or(f.absent[g.name], now)
		if now.Sub(absent[g.name]) >= absenceTime {
			err = cmp.Or(err, g.forget(ctx, follows, func(string) bool { return false }))
		}
	}
	f.absent = absent
	return err
}
